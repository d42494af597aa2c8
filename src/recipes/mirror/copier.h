// Copier: one attempt of the active mirror, from the checkpoint to the first error.
//
// Each transaction compares the leadership and the checkpoint, and writes the checkpoint. So neither a mirror that has
// lost its leadership nor a late transaction with an unknown outcome can take the copy back.
//
// Each transaction also compares the keys that it changes, so that it replaces no value of another client
// (authorship.h). If such a condition fails, an audit sets the value aside, and the copier repeats the transaction.
//
// A transaction can write a key only once, so each change of a busy key needs its own transaction. To keep up over a
// long link, the copier sends a *train* of transactions at once. Each transaction after the first requires the
// checkpoint that its predecessor writes. So a transaction that arrives out of order fails, and joins the next train.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/view_watch.h"
#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "recipes/mirror/audit.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/comparison.h"
#include "recipes/mirror/inquiry.h"
#include "recipes/mirror/judgement.h"

namespace witan::mirror {

struct Progress {
  client::Revision revision = 0;         // of the source, up to which the copy has all changes
  client::Revision source_revision = 0;  // the latest known one
  std::optional<Instant> current_at;     // the copy has all changes that were acknowledged before this time
  uint64_t changes = 0;                  // keys written or deleted
  uint64_t leased_changes = 0;           // those of `changes` whose key has a lease in the source
  uint64_t conflicts = 0;                // values of other clients that were set aside
  uint64_t comparisons = 0;
  bool has_met_acl = false;                   // the mirror has stopped at a znode with an ACL
  client::Revision destination_revision = 0;  // at which the copy had `revision`
  size_t train_bytes = Changes::kMaxBytes;    // which the link to the destination carries in time
  client::LeaseId unrecorded_lease = 0;  // in no checkpoint yet; the next attempt takes it, so that retries leak none
};

class Copier {
 public:
  struct Start {
    client::Compare leadership;  // the condition of the election
    Inspection found;            // under this leadership
    Beginning beginning;
    client::Revision checked = 0;  // as in Checkpoint
    bool drops_acls = false;       // copies znodes without their ACLs
  };
  // No callback runs inside the constructor.
  struct Handlers {
    // The last callback, which must destroy the copier. The codes Invalid and Corrupt mean that another attempt would
    // fail, too.
    Function<void(Error)> on_error;
    // A key does not fit into the destination, and the copier waits. Called repeatedly; must not destroy the copier.
    Function<void(const Error&)> on_blocked;
    Task on_current;  // Progress::current_at has risen; may destroy the copier
  };

  // All references must outlive the copier.
  Copier(const Clusters& clusters, Start start, Progress& progress, const Logger& log, Handlers handlers);

  // Stops copying, and records in the checkpoint that the last writes were a mirror's, because a later mirror may find
  // their history compacted. Must be called in on_current. `done` runs later, and must destroy the copier.
  void finish(Task done);

 private:
  // The revision has all changes that the source acknowledged before the time.
  struct Milestone {
    Instant time;
    client::Revision revision = 0;
  };

  struct Transaction {
    Portion portion;
    Checkpoint checkpoint;  // which the transaction writes
    Result<client::TxnResponse> answer{};
  };

  // The last change of each key in the earlier transactions of a train.
  using EarlierChanges = std::map<std::string_view, const Change*>;

  // Starts the next piece of work, unless one is in progress.
  void proceed();
  // Lets the present piece of work end only after `pause`.
  void proceed_after(Duration pause);
  // Repeats the present piece of work after a pause if `error` is a refusal for the request rate, or else fails.
  void retry_or_fail(const Error& error);
  // Calls on_error.
  void fail_with(const Error& error);
  // Records the revision of a linearizable read, or the loss of the source. `known` is the source's revision before.
  void note_source(const client::ResponseHeader& source, client::Revision known);
  // Marks the checkpoint, and ends the attempt after that write.
  void give_up_source();

  // Renews lease_ before all other work. If the lease has ended, as in a restore, a comparison writes its keys again.
  void renew_lease();
  // Grants lease_ for the first change that needs it.
  void grant_lease();
  void queue(Change change);

  bool needs_audit() const;
  void audit();
  // Writes the stored checkpoint again, with the checked revision of the last audit, and the longest TTL.
  void record_findings();
  // Releases the waiting changes when the source has answered the questions about them.
  void inquire();

  // Follows the source from the state that the copy and the waiting changes add up to.
  void watch(const client::ViewStart& start);
  // Queues the changes of a batch.
  void on_batch(client::ViewBatch batch);
  // Chooses between a new watch, a comparison and the end.
  void on_watch_end(const client::ViewEnd& end);
  // Publishes that the copy has reached `revision`. May destroy the copier.
  void note_progress(client::Revision revision);

  // Reads the revision to compare with, and marks the checkpoint as unfinished.
  void start_comparison();
  // Queues the differences of the next page, or starts the watch after the last page.
  void continue_comparison();

  // Writes the next changes, which may be none, with the checkpoint that they lead to.
  void commit();
  // The conditions on the leadership and the stored checkpoint.
  std::vector<client::Compare> right_to_write() const;
  // Adds a condition for each key of `portion` to `conditions`, and adds the changes to `earlier`.
  void protect_keys(const Portion& portion, EarlierChanges& earlier, std::vector<client::Compare>& conditions) const;
  // Adds a transaction to the train, and sends it.
  void send(Transaction transaction, std::vector<client::Compare> conditions);
  // A condition of the first transaction of a train has failed.
  void on_failed_condition(const Portion& portion);
  // The destination has written the transaction.
  void on_written(const Transaction& transaction);
  // All answers have arrived. Takes the transactions before the first failure as written.
  void finish_train();
  // Adapts Progress::train_bytes to the outcome of a train.
  void fit_trains_to_link(const std::vector<Transaction>& train);
  // Returns the checkpoint that describes the copy after `portion`.
  Checkpoint checkpoint_after(const Portion& portion) const;
  // Continues with smaller transactions if the error names a limit.
  void on_commit_error(const Portion& portion, const Error& error);
  // The first change does not fit alone. Reads whether the source still has such a value.
  void check_large_key(const Error& refusal);
  // Waits and writes again, or passes over the key by a comparison.
  void on_large_key(const client::RangeResponse& original, const Error& refusal);

  const Clusters& clusters_;
  const client::Compare leadership_;
  Progress& progress_;
  const Logger& log_;
  Handlers handlers_;
  Checkpoint checkpoint_;          // as stored, or as in Start before the first transaction
  client::Revision stored_at_;     // the revision of the checkpoint in the destination; 0: it does not exist
  Instant committed_at_;           // the end of the last transaction, or the start
  bool source_is_lost_;            // it lacks revisions that it had
  bool busy_ = false;              // a read, a transaction or the pause after a large key is in progress
  std::string comparison_reason_;  // not empty: a comparison begins after the waiting changes
  std::optional<Comparison> comparison_;
  Instant reported_at_;  // the last line about the comparison
  Changes changes_;
  Inquiry inquiry_;
  Authorship authorship_;
  std::optional<Audit> audit_;
  bool must_audit_ = true;             // before the next transaction
  Instant next_audit_;                 // the earliest time of a routine audit
  bool has_unrecorded_audit_ = false;  // an audit has checked keys that are newer than the stored Checkpoint::checked
  int failed_conditions_ = 0;          // of the first transactions of trains, in a row
  Task on_finished_;                   // not null after finish()
  client::LeaseId lease_ = 0;          // Checkpoint::lease of the next transaction
  bool needs_lease_ = false;           // lease_ is 0, and a waiting change is leased
  bool knows_leases_ = checkpoint_.knows_leases;  // for the next transaction
  std::vector<Transaction> train_;
  Instant train_sent_;
  size_t unanswered_ = 0;  // of train_
  int rate_refusals_ = 0;  // in a row
  // At most twice the transactions that the last train wrote, so that a destination that reorders or refuses
  // transactions gets few useless requests.
  size_t longest_train_ = 2;
  std::unique_ptr<client::ViewWatch> watch_;  // null during a comparison
  client::Revision watched_from_ = 0;         // the start of watch_
  client::Revision received_ = 0;             // the copy and changes_ add up to the source at this revision
  std::optional<Milestone> milestone_;        // the copy has not reached it yet
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::mirror
