#include "recipes/placement/scene.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "recipes/placement/tracking.h"

namespace witan::placement {
namespace {

// One call of make_scene().
class SceneBuilder {
 public:
  SceneBuilder(const ComparisonInput& input, TargetState state)
      : input_(input), partition_(input.partition), target_(input.target), state_(state),
        participants_(input.participants), definition_(input.definition), model_(definition_.model),
        is_final_(state == TargetState::Planned && std::ranges::all_of(target_, &Member::is_usable)) {}

  Scene run() && {
    scene_.holders = track_holders(partition_, definition_);
    if (scene_.holders) scene_.comparison = compare_versions(input_, *scene_.holders);
    scene_.situation = {
        .taken = partition_.taken_slots(model_),
        .targets = target_.size(),
        .planning = state_ == TargetState::Planning,
        .may_begin_epoch = supply_of(partition_, scene_.holders, participants_, definition_) == Supply::None,
        .comparing = scene_.comparison.state == Comparison::State::Asking};
    for (const MemberRef& member : target_) {
      if (member->is_usable()) add(member);
    }
    for (const ReplicaKeys& replica : partition_.replicas) {
      if (replica.is_current()) add(replica.member);
    }
    if (scene_.holders && model_.has_standby()) add_participants_with_data();
    if (scene_.holders && definition_.is_strict()) list_idle_holders();
    add_stand_ins();
    return std::move(scene_);
  }

 private:
  bool has(const MemberRef& member) const { return std::ranges::count(scene_.members, member) > 0; }

  // Makes a live member a candidate, once.
  void add(const MemberRef& member) {
    if (has(member)) return;
    Candidate candidate = partition_.candidate(*member, model_);
    if (const auto found = std::ranges::find(target_, member); found != target_.end()) {
      candidate.position = static_cast<size_t>(found - target_.begin());
    }
    // Other replicas stay if the planner has found no place for their successors.
    candidate.yields =
        is_final_ && !target_.empty() && !candidate.position && member->is_usable() && member->profile()->capacity > 0;
    if (scene_.holders) {
      candidate.holder = scene_.holders->find(member->as_holder(), definition_.strictness);
      candidate.former = scene_.holders->find_former(member->as_holder(), definition_.strictness);
      if (!candidate.holder && !candidate.former) candidate.former = inherited_rank(member);
    }
    if (model_.promotes_holders() && !candidate.holder) check_promotion(*member, candidate);
    if (scene_.holders && scene_.holders->versions) apply_comparison(member, candidate);
    scene_.situation.candidates.push_back(candidate);
    scene_.members.push_back(member);
  }

  // A member that has the storage of a holder or former holder under a new id ranks as a former holder. It is thus
  // preferred for a new epoch, and is never told to delete that data.
  std::optional<size_t> inherited_rank(const MemberRef& member) const {
    const Holders& holders = *scene_.holders;
    const auto is_inherited = [&](const Holder& entry) {
      if (entry.storage.empty() || entry.storage != member->profile()->storage) return false;
      return holders.versions || participants_.heir_of(entry) == member;
    };
    if (std::ranges::any_of(holders.current, is_inherited)) return 0;
    const auto found = std::ranges::find_if(holders.former, is_inherited, &FormerHolder::holder);
    if (found == holders.former.end()) return {};
    return found - holders.former.begin();
  }

  void apply_comparison(const MemberRef& member, Candidate& candidate) const {
    const VersionRecord& record = *scene_.holders->versions;
    const Comparison& comparison = scene_.comparison;
    candidate.held_back = record.is_skipped(member->as_holder()) ||
                          std::ranges::count(comparison.held_back, member) > 0 || scene_.situation.comparing;
    if (!candidate.holder) return;
    candidate.unconfirmed = !record.is_confirmed(member->as_incarnation());
    // Beside a primary, any confirmed holder is a reason for a hand-over. The comparison follows the demotion.
    candidate.barred = partition_.slots.empty() ? !record.is_eligible(member->as_incarnation()) : candidate.unconfirmed;
    if (comparison.state == Comparison::State::Stopped) candidate.barred = true;
    const bool claims = candidate.heading() == 0 && candidate.state != 0 && partition_.slots.empty();
    if (claims && candidate.barred && !candidate.failed) candidate.stuck = true;
  }

  // A replica that is no holder may be on its way to a slot only to begin an epoch. The order is withdrawn if a holder
  // returns before the claim.
  void check_promotion(const Member& member, Candidate& candidate) const {
    const bool claims = model_.is_bounded(candidate.heading()) && candidate.heading() != candidate.state;
    if (!claims || candidate.failed) return;
    candidate.founder =
        scene_.situation.may_begin_epoch && partition_.replica_of(member)->epoch == scene_.holders->next_epoch();
    if (!candidate.founder) candidate.stuck = true;
  }

  // Adds the present holders, and the former holders if an epoch begins, also where the plan has no place for them.
  void add_participants_with_data() {
    for (const Holder& holder : scene_.holders->current) {
      if (const MemberRef member = present_member(holder, participants_, definition_)) add(member);
    }
    if (!scene_.situation.may_begin_epoch) return;
    const auto add_if_usable = [this](const MemberRef& member) {
      if (member != nullptr && member->is_usable()) add(member);
    };
    for (const Holder& holder : scene_.holders->current) add_if_usable(participants_.heir_of(holder));
    for (const FormerHolder& former : scene_.holders->former) {
      add_if_usable(present_member(former.holder, participants_, definition_));
      add_if_usable(participants_.heir_of(former.holder));
    }
  }

  // Fills Situation::idle_holders. A drain waits for the retirement, and promises only the minimum of replicas.
  void list_idle_holders() {
    for (size_t i = 0; i < scene_.holders->current.size(); ++i) {
      const MemberRef member = participants_.find(scene_.holders->current[i].id);
      if (member != nullptr && partition_.replica_of(*member) != nullptr) continue;
      if (member != nullptr && member->drain) {
        scene_.situation.idle_holders.push_back({i, definition_.least_replicas()});
      } else if (std::ranges::count(target_, member) == 0) {
        scene_.situation.idle_holders.push_back({i, static_cast<size_t>(definition_.replicas)});
      }
    }
  }

  // Adds candidates for the targets that are away, up to the minimum of replicas.
  void add_stand_ins() {
    // Without a target that is away, the planner has found no room, and a search for a stand-in would find none either.
    if (state_ != TargetState::Planned || is_final_) return;
    // With several replicas the data is in the replicas, so an empty stand-in must not start before the end of the
    // delay. In a strict placement, the holders alone decide that.
    if (definition_.replicas > 1 && scene_.members.empty() && !definition_.is_strict()) return;
    for (size_t missing = shortage(definition_, scene_.situation); missing > 0; --missing) {
      if (const MemberRef stand_in = find_stand_in()) add(stand_in);
    }
  }

  // The next one of the preference, or else the participant with the fewest replicas, in another zone if possible.
  MemberRef find_stand_in() const {
    const auto is_spare = [&](const MemberRef& member) { return member->is_usable() && !has(member); };
    if (!partition_.preference.empty()) {
      const auto found = std::ranges::find_if(partition_.preference, is_spare);
      return found == partition_.preference.end() ? nullptr : *found;
    }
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
      const std::pair rank(!profile.zone.empty() && std::ranges::any_of(scene_.members, in_zone),
                           static_cast<double>(member->replicas) / static_cast<double>(profile.weight));
      if (best == nullptr || rank < best_rank) std::tie(best, best_rank) = std::tie(member, rank);
    }
    return best;
  }

  const ComparisonInput& input_;
  const Partition& partition_;
  const Members& target_;
  const TargetState state_;
  const ParticipantTable& participants_;
  const Definition& definition_;
  const Model& model_;
  const bool is_final_;  // the target is planned, and all its participants are usable
  Scene scene_;
};

}  // namespace

Scene make_scene(const ComparisonInput& input, TargetState state) { return SceneBuilder(input, state).run(); }

}  // namespace witan::placement
