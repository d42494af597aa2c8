#include "recipes/placement/tracking.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "foundation/base/planted.h"

namespace witan::placement {
namespace {

// Whether the replica has claimed a slot. The claim comes before the report of the state.
bool has_slot(const Partition& partition, const ReplicaKeys& replica, const Model& model) {
  if (!replica.is_current() || !replica.error.empty()) return false;
  const bool wants_slot = model.is_bounded(replica.state) || (replica.ordered && model.is_bounded(*replica.ordered));
  return wants_slot && std::ranges::count(partition.slots, replica.member->id, &Partition::Slot::holder) > 0;
}

bool was_started(const Partition& partition) { return partition.owners_modified != 0 || !partition.owners.empty(); }

// Adds the storage to each entry without one whose replica is up, so that another disk cannot take the entry's place.
Holders with_named_storages(Holders holders, const Partition& partition, const Model& model) {
  for (const ReplicaKeys& replica : partition.replicas) {
    if (!replica.is_current() || !replica.is_up(model)) continue;
    const Holder running = replica.member->as_holder();
    if (const std::optional<size_t> index = holders.find(running)) holders.current[*index] = running;
  }
  return holders;
}

// Without the record, only the primary is known to have all writes: another replica that is up may have been removed.
std::optional<Holders> strict_holders(const Partition& partition, const Model& model) {
  if (partition.holders) return with_named_storages(*partition.holders, partition, model);
  for (const ReplicaKeys& replica : partition.replicas) {
    if (has_slot(partition, replica, model)) return Holders{.epoch = 1, .current = {replica.member->as_holder()}};
  }
  if (was_started(partition)) return {};
  return Holders();
}

// One call of track_holders() for a placement that is not strict.
class Tracking {
 public:
  Tracking(const Partition& partition, const Definition& definition)
      : partition_(partition), definition_(definition), model_(definition.model),
        holders_(partition.holders.value_or(Holders())) {
    for (const ReplicaKeys& replica : partition.replicas) {
      if (replica.is_current()) replicas_.push_back(&replica);
    }
  }

  Holders run() && {
    if (!partition_.holders || !partition_.tracks_holders) adopt();
    for (const ReplicaKeys* replica : replicas_) record_start(*replica);
    for (const ReplicaKeys* replica : replicas_) record_copy(*replica);
    remove_outdated();
    put_primary_first();
    return std::move(holders_);
  }

 private:
  bool holds(const ReplicaKeys& replica) const { return holders_.find(replica.member->as_holder()).has_value(); }
  // The first replica of a holder that passes the test; null if there is none.
  template <class Test>
  const ReplicaKeys* find_holder(Test test) const {
    const auto found = std::ranges::find_if(replicas_, [&](const auto* each) { return test(*each) && holds(*each); });
    return found == replicas_.end() ? nullptr : *found;
  }
  const ReplicaKeys* primary() const {
    return find_holder([&](const ReplicaKeys& each) { return each.state == 0 && has_slot(partition_, each, model_); });
  }
  void admit(const Holder& holder) {
    if (holders_.has_room_for(holder.id)) holders_.admit(holder);
  }

  // Replaces a record that is missing or out of date by the replicas that are up, or else by the owners (P11).
  void adopt() {
    std::vector<Holder> found;
    for (const ReplicaKeys* replica : replicas_) {
      if (replica->is_up(model_) || has_slot(partition_, *replica, model_)) {
        found.push_back(replica->member->as_holder());
      }
    }
    if (found.empty()) {
      for (const MemberRef& owner : partition_.owners) found.push_back({.id = owner->id});
    }
    if (was_started(partition_) || !found.empty()) holders_.epoch = std::max<Epoch>(holders_.epoch, 1);
    if (found.empty()) return;
    holders_.remove_all();
    for (const Holder& each : found) admit(each);
  }

  // Records a replica that takes writes although no claim has made it a holder: its program knows no holders, or the
  // model needs no such claim.
  void record_start(const ReplicaKeys& replica) {
    const bool takes_writes = model_.has_primary() ? has_slot(partition_, replica, model_) : replica.is_up(model_);
    if (!takes_writes || holds(replica)) return;
    const auto continues_epoch = [&](const ReplicaKeys& holder) {
      if (model_.has_primary()) return has_slot(partition_, holder, model_);
      return holder.error.empty() && holder.ordered != model_.initial();
    };
    if (find_holder(continues_epoch) == nullptr) {
      // A copy may have ended without its source. Such a replica must copy again, and does not replace declared data.
      const bool is_told_to_begin = replica.epoch == holders_.next_epoch();
      if (model_.has_primary() || is_told_to_begin || !definition_.keeps_waiting_for(holders_))
        holders_.begin_epoch(replica.member->as_holder());
    } else if (model_.has_primary() || replica.epoch == holders_.epoch) {
      // Without a primary, all first replicas are told to begin the epoch, so none of them has anything to copy.
      admit(replica.member->as_holder());
    }
  }

  // Admits a replica that has come up beside a holder. That holder must have been online all the time, because a
  // transition may succeed without a copy when its source is gone.
  void record_copy(const ReplicaKeys& replica) {
    if (!replica.is_up(model_)) return;
    const auto was_source = [&](const ReplicaKeys& holder) {
      return model_.serves(holder.state) && holder.report_created < replica.order_created;
    };
    // The admission of a holder completes an entry without a storage.
    if (holds(replica) || find_holder(was_source) != nullptr) admit(replica.member->as_holder());
  }

  // Removes the holders that have failed or miss writes, except for the last holder.
  void remove_outdated() {
    const bool others_write = model_.has_primary() ? primary() != nullptr : has_enough_online();
    const std::vector<Holder> before = holders_.current;
    for (const Holder& holder : before) {
      const ReplicaKeys* replica = find_holder([&](const ReplicaKeys& each) { return each.member->id == holder.id; });
      const bool failed = replica != nullptr && !replica->error.empty();
      const bool outdated = failed || (others_write && is_offline(replica));
      if (outdated && holders_.current.size() > 1) holders_.remove(holder.id);
    }
  }

  bool has_enough_online() const {
    const auto is_online = [&](const ReplicaKeys* each) { return each->is_up(model_) && holds(*each); };
    return std::cmp_greater_equal(std::ranges::count_if(replicas_, is_online), definition_.least_replicas());
  }

  // A replica on its way up does not count as offline if it needs to be a holder for its claim, or if the model lets
  // all holders return at once.
  bool is_offline(const ReplicaKeys* replica) const {
    if (replica == nullptr) return true;
    if (replica->state != model_.initial()) return false;
    // A report that was deleted or overwritten says nothing about the replica, and its participant writes it again.
    if (replica->acknowledged == 0) return false;
    return model_.has_primary() && !(replica->ordered && model_.is_bounded(*replica->ordered));
  }

  // The last primary has the latest writes, even if no controller saw the other holders go offline.
  void put_primary_first() {
    const ReplicaKeys* replica = primary();
    if (replica == nullptr) return;
    const auto found = std::ranges::find(holders_.current, replica->member->id, &Holder::id);
    std::rotate(holders_.current.begin(), found, found + 1);
  }

  const Partition& partition_;
  const Definition& definition_;
  const Model& model_;
  std::vector<const ReplicaKeys*> replicas_;  // of present registrations
  Holders holders_;
};

// Whether a holder serves, or can be told to.
bool can_serve(const Member& member, const ReplicaKeys* replica, const Model& model) {
  if (replica != nullptr && !replica->error.empty()) return false;
  if (replica != nullptr && model.serves(replica->state)) return true;
  // Without a standby, a holder goes offline to make way for its successor, and must not be called back.
  if (!model.has_standby()) return false;
  return member.availability() != Availability::Leaving;
}

}  // namespace

std::optional<Holders> track_holders(const Partition& partition, const Definition& definition) {
  if (definition.is_strict()) return strict_holders(partition, definition.model);
  return Tracking(partition, definition).run();
}

MemberRef present_member(const Holder& entry, const ParticipantTable& participants) {
  MemberRef member = participants.find(entry.id);
  if (member == nullptr || member->live() == nullptr) return nullptr;
  return matches(entry, member->as_holder()) ? member : nullptr;
}

std::string hindrance_of(const Holder& holder, const ParticipantTable& participants) {
  if (const MemberRef heir = participants.heir_of(holder)) return "has left its storage to " + heir->id;
  const MemberRef member = participants.find(holder.id);
  if (member == nullptr || member->live() == nullptr) return "is absent";
  if (!matches(holder, member->as_holder())) return "runs with another storage";
  return member->availability() == Availability::Leaving ? "is stopping" : "has failed and needs a reset";
}

Supply supply_of(const Partition& partition, const std::optional<Holders>& holders,
                 const ParticipantTable& participants, const Definition& definition) {
  if (!holders) return Supply::Awaited;
  if (planted(Bug::HoldersIgnored)) return Supply::None;
  bool may_return = false;
  for (const Holder& holder : holders->current) {
    const MemberRef present = present_member(holder, participants);
    if (present != nullptr && can_serve(*present, partition.replica_of(*present), definition.model)) {
      return Supply::Present;
    }
    const MemberRef known = participants.find(holder.id);
    if (known != nullptr && known->awaited) may_return = true;
  }
  if (definition.is_strict()) return definition.keeps_waiting_for(*holders) ? Supply::Awaited : Supply::None;
  if (definition.keeps_waiting_for(*holders) && !planted(Bug::DeclaredDataReplaced)) {
    // An heir has a holder's storage under a new id, so it begins the next epoch with that data.
    const auto has_heir = [&](const Holder& holder) {
      const MemberRef heir = participants.heir_of(holder);
      return heir != nullptr && heir->is_usable() && can_serve(*heir, partition.replica_of(*heir), definition.model);
    };
    return std::ranges::any_of(holders->current, has_heir) ? Supply::None : Supply::Awaited;
  }
  // Without declared data, a single replica gets its stand-in at once, because its data must be elsewhere.
  const bool waits = may_return && definition.model.promotes_holders() && definition.replicas > 1;
  return waits ? Supply::Awaited : Supply::None;
}

}  // namespace witan::placement
