// Board: the state machine of a placement's controller. Takes the changes of the placement's keys, and returns the
// transactions that move replicas between participants. No I/O and no clock: the Reconciler drives the board.
//
//   apply()       copies a changed key, and marks its partition as dirty
//   review()      handles timeouts and changed participants
//   settle()      runs decide() for the dirty partitions, and queues those that need a write
//   next_steps()  takes partitions from the queues, and builds one conditional write, a *step*, for each
//   plan_job()    returns the input of the planner; set_plan() takes the result, the *target* of each partition
//
// An *order* tells a replica to change its state. Two *throttles* limit the unfinished orders: one for each
// participant, and one for the placement. A step is *undecided* until the watch shows its write, or forget() withdraws
// the step. The *owners* of a partition are its stored assignment, and its *holders* have its data. decision.h and
// partition.h define the other terms.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/batcher.h"
#include "client/connection/messages.h"
#include "foundation/base/time.h"
#include "recipes/placement/decision.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/participant_table.h"
#include "recipes/placement/partition.h"
#include "recipes/placement/partition_view.h"
#include "recipes/placement/planner/planner.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// The orders of one partition, with its owners and holders. The first condition is that the key of the owners is
// unchanged, so at most one of the steps that were derived from one state commits.
struct Step {
  PartitionId partition = 0;
  uint64_t number = 0;
  client::Write write;
};

// The input of a planner, with the meaning of its indexes.
struct PlanJob {
  PlanInput input;
  Members hosts;
  std::vector<PartitionId> rows;  // without the partitions that have a preference, except for a program's planner
};

// A change of a partition's keys takes logarithmic time. A change of a participant or of the definition makes all
// partitions due for examination. The targets of the planner are not stored: a new board plans again from the owners.
//
// A partition gets one step at a time: the next one follows after its owners have changed, or after forget().
class Board {
 public:
  // A replica that serves without being a holder, and so must copy again.
  struct Repetition {
    std::string id;  // of the participant
    Instant due_at;  // the end of the pause
  };
  // A partition, with the board's own notes.
  struct Entry : Partition {
    // One replica as it is counted in Member, so that the next examination can subtract the replica again.
    struct Load {
      MemberRef member;
      bool primary = false;
      bool pending = false;
    };
    Members target;       // of the last plan
    Members next_owners;  // `owners` as they should be stored
    std::vector<Load> loads;
    std::vector<std::pair<MemberRef, Urgency>> wants;  // in Member::waiting
    uint64_t step = 0;                                 // of the undecided step; 0: none
    std::vector<Repetition> repetitions;
    std::optional<Instant> waits_since;  // for holders that a timeout may skip
    std::optional<Instant> skips_at;     // the end of that timeout
    Amounts counted_weights{};           // in Member::used of each of `loads`
    bool holders_due = false;            // the holders are to be stored
    bool ceilings_due = false;           // likewise
    bool dirty = false;
  };

  // The partitions and the model of `definition` stay; the key of the definition sets the other fields.
  Board(Keys keys, Definition definition, Revision controller = 0);
  Board(const Board&) = delete;
  Board& operator=(const Board&) = delete;

  // Errors: Invalid if the key is foreign or unreadable. The assignment then stays as it is.
  Result<> apply(const client::Event& change);

  // Takes RangeResponse::restored of the listing. Must precede the first review.
  void set_restored(Revision restored) { restored_ = restored; }

  // The next functions require that the applied changes add up to the state of one revision.
  // Reviews the participants if that is due. Returns the writes of their records.
  std::vector<client::Write> review(Instant now);
  // The time of the next review.
  Instant next_due() const;
  // Examines up to `limit` partitions. Returns whether none is left.
  bool settle(size_t limit);
  // Returns up to `limit` steps, most urgent first. Until settle() has returned true, these are only immediate ones.
  std::vector<Step> next_steps(size_t limit);
  // Withdraws a step that was not committed. Ignores a step that has ended.
  void forget(PartitionId partition, uint64_t step);
  // Whether no transition is pending or due.
  bool is_idle() const;

  // Whether a failover should wait for the due plan, because the placement is small enough to be planned quickly. The
  // plan spreads the new primaries evenly, so that no healthy primary has to move afterwards.
  bool awaits_plan() const;
  // Whether the planner should run now. Otherwise a failover goes first, and the planner keeps the new primaries.
  bool wants_plan() const {
    return plan_due_ && !planning_ && !is_frozen() && dirty_.empty() && (urgent_.empty() || awaits_plan());
  }
  // Takes linear time, like set_plan(), but only copies indexes. Requires that settle() has returned true.
  PlanJob plan_job();
  // For a dry run: plan_job() uses these settings and weights in place of the stored ones.
  void assume(Extensions extensions) { definition_.extensions = std::move(extensions); }
  void assume(PartitionId partition, NamedAmounts weights) { entries_[partition].weights = std::move(weights); }
  void begin_plan();
  // Takes the result for the job: a layout, or else the job's present one.
  void set_plan(const PlanJob& job, const Layout& layout);
  void plan_again() { plan_due_ = true; }

  const Keys& keys() const { return keys_; }
  const Definition& definition() const { return definition_; }
  Revision definition_modified() const { return definition_modified_; }
  ParticipantTable& participants() { return participants_; }
  const ParticipantTable& participants() const { return participants_; }
  const std::vector<Entry>& partitions() const { return entries_; }
  // The participants of a preference that count, up to the number of replicas.
  Members preferred(const Partition& partition) const;
  // Whether a restore may have rolled the holders back, and no comparison of versions would notice that. The partition
  // then gets no order until an operator has written its holders (loss.h).
  bool has_restored_holders(const Entry& entry) const;
  // Collects the input of decide().
  PartitionView view_of(const Entry& entry) const;
  // Hands the entries over, so that the caller can free them without blocking its loop. Must be the last call.
  std::vector<Entry> dismantle() { return std::move(entries_); }

 private:
  bool is_frozen() const { return !participants_.frozen().empty(); }
  const Members& target_of(const Entry& entry) const { return planned_ ? entry.target : entry.owners; }
  Result<> apply_definition(const client::Event& change);
  // Makes a partition, or all partitions, due for examine().
  void mark_dirty(PartitionId partition);
  void mark_all_dirty();

  // Makes the plan due when a series of changes of weights has ended.
  void review_weights();
  // Replaces each absent owner by its *heir*, which runs on the same storage under a new id, so that no data moves.
  void follow_heirs(Entry& entry) const;
  MemberRef heir_or_self(const MemberRef& member) const;
  // The participants that have the storage of the partition's last holders under new ids.
  Members heirs_of_holders(const Entry& entry) const;
  // Starts or ends the timeout of a partition that waits for holders.
  void update_holder_timeout(PartitionId partition, const Comparison& comparison);
  // Returns the orders of decide(), without the repetitions of copies whose pause has not ended.
  std::vector<Directive> due_orders(PartitionId partition, const PartitionView& view);
  // Returns the owners as they should be stored, given the orders in the view.
  Members owners_after(const Entry& entry, const PartitionView& view) const;
  // Decides for the partition, and queues it if it needs a step. Skips a partition with an undecided step.
  void examine(PartitionId partition);
  // Replaces the partition's share in the counters and queues. `wanted` are the orders that are still to be given.
  void update_queues(PartitionId partition, const PartitionView& view, const std::vector<Directive>& wanted);
  // The part of update_queues() for the counters of replicas, primaries and pending transitions.
  void count_loads(Entry& entry, const PartitionView& view);
  // Updates the member's entry in ready_, after a change of its waiting or pending transitions.
  void update_ready(Member& member);
  // Returns the partition that gets the next step: failovers, then throttled transitions, then updates of records.
  std::optional<PartitionId> most_urgent() const;
  // Whether the member's throttle admits a transition, and no more urgent transition waits.
  bool has_room(const Member& member, Urgency urgency) const;
  // Returns the step of a queued partition; none if the partition no longer needs one.
  std::optional<Step> step_of(PartitionId partition);
  // Adds the orders that the throttles admit, and enters them as pending in the view.
  void add_orders(client::Write& write, PartitionId partition, PartitionView& view,
                  const std::vector<Directive>& wanted) const;
  void add_order(client::Write& write, PartitionId partition, const PartitionView& view, const Directive& order) const;
  // Adds the changes of the owners and the holders to a step.
  void add_records(client::Write& write, PartitionId partition, const PartitionView& view) const;

  const Keys keys_;
  const Revision controller_;  // IdList::controller
  Definition definition_;
  Revision definition_created_ = 0;
  Revision definition_modified_ = 0;
  Revision restored_ = 0;
  bool definition_changed_ = true;  // since the last review
  ParticipantTable participants_;
  std::vector<Entry> entries_;

  std::deque<PartitionId> dirty_;                     // to be examined
  std::set<PartitionId> urgent_;                      // have an immediate order
  std::multiset<Want> ready_;                         // the next transition of each member below its throttle
  std::set<PartitionId> record_updates_;              // their owners or holders are to be stored
  std::set<std::pair<Instant, PartitionId>> timers_;  // each Repetition::due_at and Entry::skips_at after now_
  Instant now_;                                       // of the last review
  size_t pending_ = 0;                                // the sum of Member::pending
  size_t waiting_ = 0;                                // the size of all Member::waiting
  uint64_t last_step_ = 0;

  bool weights_changed_ = false;                   // since the last review
  Instant weights_calm_at_ = Instant::never();     // a short time after the last change that no plan has seen
  Instant weights_overdue_at_ = Instant::never();  // a longer time after the first such change

  bool planned_ = false;  // Entry::target is valid
  bool plan_due_ = true;
  bool planning_ = false;  // between begin_plan() and set_plan()
};

}  // namespace witan::placement
