#include "recipes/placement/partition_view.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "recipes/placement/tracking.h"

namespace witan::placement {
namespace {

// One call of make_partition_view().
class PartitionViewBuilder {
 public:
  PartitionViewBuilder(const ComparisonInput& input, TargetState state)
      : comparison_input_(input), partition_(input.partition), target_(input.target), target_state_(state),
        participants_(input.participants), definition_(input.definition), model_(definition_.model),
        target_is_final_(state == TargetState::Planned && std::ranges::all_of(target_, &Member::is_usable)) {}

  // Updates the holders first, because each candidate refers to them. Adds the stand-ins last, because their number
  // depends on all other candidates.
  PartitionView run() && {
    view_.holders = track_holders(partition_, definition_);
    if (view_.holders) view_.comparison = compare_versions(comparison_input_, *view_.holders);
    const Supply supply = supply_of(partition_, view_.holders, participants_, definition_);
    view_.input = {.taken = partition_.taken_slots(model_),
                   .targets = target_.size(),
                   .planning = target_state_ == TargetState::Planning,
                   .may_begin_epoch = supply == Supply::None,
                   .awaits_holder = supply == Supply::Awaited,
                   .comparing = view_.comparison.state == Comparison::State::Asking};
    for (const MemberRef& member : target_) {
      if (member->is_usable()) add_candidate(member);
    }
    for (const ReplicaKeys& replica : partition_.replicas) {
      if (replica.is_current()) add_candidate(replica.member);
    }
    if (view_.holders && model_.has_standby()) add_participants_with_data();
    if (view_.holders && definition_.is_strict()) list_idle_holders();
    add_stand_ins();
    return std::move(view_);
  }

 private:
  bool is_candidate(const MemberRef& member) const { return std::ranges::count(view_.members, member) > 0; }

  // Makes a live member a candidate, once.
  void add_candidate(const MemberRef& member) {
    if (is_candidate(member)) return;
    Candidate candidate = partition_.candidate(*member, model_);
    if (const auto found = std::ranges::find(target_, member); found != target_.end()) {
      candidate.position = static_cast<size_t>(found - target_.begin());
    }
    // A replica outside the target normally stays until its successor is up. On a participant with a limited capacity,
    // the planner may have given the room to another partition, so the replica must not wait for a successor that the
    // plan lacks.
    candidate.yields = target_is_final_ && !target_.empty() && !candidate.position && member->is_usable() &&
                       member->profile()->capacity > 0;
    if (view_.holders) {
      candidate.holder = view_.holders->find(member->as_holder());
      const std::optional<size_t> former = view_.holders->find_former(member->as_holder());
      if (former) candidate.former = *former + 1;
      if (!candidate.holder && !former) candidate.former = inherited_rank(member);
    }
    if (model_.promotes_holders() && !candidate.holder) check_promotion(*member, candidate);
    if (view_.holders && view_.holders->versions) apply_comparison(member, candidate);
    if (view_.comparison.has_ceilings()) ask_before_copy(member, candidate);
    view_.input.candidates.push_back(candidate);
    view_.members.push_back(member);
  }

  // Returns Candidate::former for an *heir*: a member that runs under a new id on the storage of a holder or former
  // holder. As a former holder, the heir is preferred for a new epoch, and is never told to delete that data. The heir
  // of a current holder has newer data than any former holder, so only that heir gets the rank 0.
  std::optional<size_t> inherited_rank(const MemberRef& member) const {
    const Holders& holders = *view_.holders;
    const auto is_inherited = [&](const Holder& entry) {
      if (entry.storage.empty() || entry.storage != member->profile()->storage) return false;
      return holders.versions || participants_.heir_of(entry) == member;
    };
    if (std::ranges::any_of(holders.current, is_inherited)) return 0;
    const auto found = std::ranges::find_if(holders.former, is_inherited, &FormerHolder::holder);
    if (found == holders.former.end()) return {};
    return found - holders.former.begin() + 1;
  }

  // Applies the comparison of data versions (comparison.h): a candidate whose data may be newer must not overwrite the
  // data by a copy, and a holder whose data may be older must not become the primary.
  void apply_comparison(const MemberRef& member, Candidate& candidate) const {
    const VersionRecord& record = *view_.holders->versions;
    const Comparison& comparison = view_.comparison;
    candidate.held_back = record.is_skipped(member->as_holder()) ||
                          std::ranges::count(comparison.held_back, member) > 0 || view_.input.comparing;
    if (!candidate.holder) return;
    candidate.unconfirmed = !record.is_confirmed(member->as_incarnation());
    // Without a primary, only a winner of the comparison may be promoted. While a primary has its slot, any confirmed
    // holder may be chosen as the successor, because the versions are compared after the demotion.
    candidate.barred = partition_.slots.empty() ? !record.is_eligible(member->as_incarnation()) : candidate.unconfirmed;
    if (comparison.state == Comparison::State::Stopped) candidate.barred = true;
    // A barred replica cannot carry out a pending promotion. `stuck` makes decide() withdraw that order.
    const bool claims = candidate.heading() == 0 && candidate.state != 0 && partition_.slots.empty();
    if (claims && candidate.barred && !candidate.failed) candidate.stuck = true;
  }

  // Holds a new replica back until the comparison has seen its version, because the participant may have data from an
  // earlier time (ceilings.h). An error counts as an answer, because most such participants have nothing to read.
  void ask_before_copy(const MemberRef& member, Candidate& candidate) {
    if (candidate.holder || partition_.replica_of(*member) != nullptr) return;
    const bool has_answered = view_.comparison.ask_for_ceilings(partition_, member);
    if (!has_answered) candidate.held_back = true;
  }

  // Keeps the answers of all spare participants, because the choice of a stand-in changes with the loads. Otherwise the
  // partition could ask the same participants in turn.
  void keep_answers_of_spares() {
    for (const InquiryKey& key : partition_.inquiries) {
      if (key.member->is_usable() && !is_candidate(key.member))
        view_.comparison.ask_for_ceilings(partition_, key.member);
    }
  }

  // Checks the pending promotion of a replica that is no holder. Such a promotion is valid only if it begins the next
  // epoch, in which the partition starts without its holders. If a holder returns before the replica has taken the
  // slot, `stuck` makes decide() withdraw the order.
  void check_promotion(const Member& member, Candidate& candidate) const {
    const bool claims = model_.is_bounded(candidate.heading()) && candidate.heading() != candidate.state;
    if (!claims || candidate.failed) return;
    candidate.founder =
        view_.input.may_begin_epoch && partition_.replica_of(member)->epoch == view_.holders->next_epoch();
    if (!candidate.founder) candidate.stuck = true;
  }

  // Adds the present holders, and the former holders if an epoch begins, also where the plan has no place for them.
  void add_participants_with_data() {
    for (const Holder& holder : view_.holders->current) {
      if (const MemberRef member = present_member(holder, participants_)) add_candidate(member);
    }
    if (!view_.input.may_begin_epoch) return;
    const auto add_if_usable = [this](const MemberRef& member) {
      if (member != nullptr && member->is_usable()) add_candidate(member);
    };
    for (const Holder& holder : view_.holders->current) add_if_usable(participants_.heir_of(holder));
    for (const FormerHolder& former : view_.holders->former) {
      add_if_usable(present_member(former.holder, participants_));
      add_if_usable(participants_.heir_of(former.holder));
    }
  }

  // Lists the holders without a replica that the primary should remove from the record. A drained holder is removed as
  // soon as the minimum of replicas is up, because its drain waits for the removal. Another holder is removed only if
  // it is outside the target, and the full number of replicas is up.
  void list_idle_holders() {
    for (size_t i = 0; i < view_.holders->current.size(); ++i) {
      const MemberRef member = participants_.find(view_.holders->current[i].id);
      if (member != nullptr && partition_.replica_of(*member) != nullptr) continue;
      if (member != nullptr && member->drain) {
        view_.input.idle_holders.push_back({i, definition_.least_replicas()});
      } else if (std::ranges::count(target_, member) == 0) {
        view_.input.idle_holders.push_back({i, static_cast<size_t>(definition_.replicas)});
      }
    }
  }

  // Adds candidates for the targets that are away, up to the minimum of replicas.
  void add_stand_ins() {
    // If the whole target is usable, a shortage means that the planner has found no room, so no stand-in fits either.
    if (target_state_ != TargetState::Planned || target_is_final_) return;
    // All replicas are absent, and the data with them. An empty stand-in must not start while they may still return
    // within Definition::delay. That does not hold once an operator has given the holders up. A strict placement needs
    // no such rule, because it waits for its holders anyway.
    const bool is_given_up = view_.holders && view_.holders->current.empty() && !view_.holders->former.empty();
    if (definition_.replicas > 1 && view_.members.empty() && !definition_.is_strict() && !is_given_up) return;
    if (view_.comparison.has_ceilings() && shortage(definition_, view_.input) > 0) keep_answers_of_spares();
    for (size_t missing = shortage(definition_, view_.input); missing > 0; --missing) {
      if (const MemberRef stand_in = find_stand_in()) add_candidate(stand_in);
    }
  }

  // Returns the next usable participant of the operator's preference list, if the partition has such a list. Otherwise
  // chooses among the participants with the required tags and with room: first by an unused zone, then by the fewest
  // replicas for their weight. Null if there is none.
  MemberRef find_stand_in() const {
    const auto is_spare = [&](const MemberRef& member) { return member->is_usable() && !is_candidate(member); };
    if (!partition_.preference.empty()) {
      const auto found = std::ranges::find_if(partition_.preference, is_spare);
      return found == partition_.preference.end() ? nullptr : *found;
    }
    // The constraints of a program's own planner are unknown here.
    if (definition_.own_planner) return nullptr;
    const std::vector<Dimension>& dimensions = definition_.extensions.dimensions;
    const Amounts weights = weights_of(partition_.weights, dimensions);
    MemberRef best;
    std::pair<bool, double> best_rank;
    for (const auto& [id, member] : participants_.members()) {
      if (!is_spare(member)) continue;
      const Profile& profile = *member->profile();
      const auto has_tag = [&](const std::string& tag) { return std::ranges::count(profile.tags, tag) > 0; };
      const bool is_full = profile.capacity > 0 && std::cmp_greater_equal(member->replicas, profile.capacity);
      if (is_full || !std::ranges::all_of(definition_.tags, has_tag)) continue;
      if (!fits_capacities(weights, member->used, capacities_of(profile.capacities, dimensions))) continue;
      const auto in_zone = [&](const MemberRef& other) {
        return other->is_usable() && other->profile()->zone == profile.zone;
      };
      const bool shares_zone = !profile.zone.empty() && std::ranges::any_of(view_.members, in_zone);
      const double load = static_cast<double>(member->replicas) / static_cast<double>(profile.weight);
      const std::pair rank(shares_zone, load);
      if (best == nullptr || rank < best_rank) std::tie(best, best_rank) = std::tie(member, rank);
    }
    return best;
  }

  const ComparisonInput& comparison_input_;
  const Partition& partition_;
  const Members& target_;
  const TargetState target_state_;
  const ParticipantTable& participants_;
  const Definition& definition_;
  const Model& model_;
  const bool target_is_final_;  // the target is planned, and all its participants are usable
  PartitionView view_;
};

}  // namespace

PartitionView make_partition_view(const ComparisonInput& input, TargetState state) {
  return PartitionViewBuilder(input, state).run();
}

}  // namespace witan::placement
