#include "recipes/placement/partition.h"

#include <algorithm>
#include <utility>

#include "recipes/placement/records.h"

namespace witan::placement {
namespace {

bool is_deleted(const client::Event& change) { return change.type == client::EventType::Delete; }
Revision revision_of(const client::Event& change) { return is_deleted(change) ? 0 : change.kv.mod_revision; }

// This function and the next one store the revisions before they decode the value, so that the controller's conditional
// writes also succeed on an unreadable key.
Result<> apply_order(ReplicaKeys& replica, const client::Event& change, const Model& model) {
  replica.order_created = change.kv.create_revision;
  replica.order_modified = revision_of(change);
  replica.ordered.reset();
  if (is_deleted(change)) return {};
  const Order order = TRY(decode<Order>(change.kv.value));
  replica.ordered = model.find(order.state, order.slot);
  replica.slot = order.slot;
  replica.epoch = order.epoch;
  return replica.ordered ? Result<>() : fail(Code::Invalid, "the model has no such state or slot");
}

Result<> apply_report(ReplicaKeys& replica, const client::Event& change, const Model& model) {
  replica.report_created = change.kv.create_revision;
  replica.report_modified = revision_of(change);
  replica.state = model.initial();
  replica.acknowledged = replica.token = 0;
  replica.error.clear();
  if (is_deleted(change)) return {};
  Report report = TRY(decode<Report>(change.kv.value));
  const std::optional<StateId> state = model.find(report.state);
  if (!state && report.state != kErrorName) return fail(Code::Invalid, "the model has no such state");
  replica.state = state.value_or(model.initial());
  replica.acknowledged = report.order;
  replica.token = report.token;
  if (!state) replica.error = report.error.empty() ? "no reason given" : std::move(report.error);
  return {};
}

Members members_of(const IdList& list, ParticipantTable& participants) {
  Members members;
  for (const std::string& id : list.ids) members.push_back(participants.get(id));
  return members;
}

Result<> apply_inquiry(Partition& partition, const ParsedKey& key, const client::Event& change,
                       ParticipantTable& participants) {
  std::erase_if(partition.inquiries, [&](const InquiryKey& each) {
    return each.incarnation == key.incarnation && each.member->id == key.id;
  });
  if (is_deleted(change)) return {};
  partition.inquiries.push_back({participants.get(key.id), key.incarnation, change.kv.mod_revision, {}});
  partition.inquiries.back().inquiry = TRY(decode<Inquiry>(change.kv.value));
  return {};
}

// In the next four functions, an unreadable value leaves the earlier value in force.
Result<> apply_weights(Partition& partition, const client::Event& change) {
  partition.weights = is_deleted(change) ? NamedAmounts() : TRY(decode<WeightRecord>(change.kv.value)).weights;
  return {};
}

Result<> apply_preference(Partition& partition, const client::Event& change, ParticipantTable& participants) {
  const IdList list = is_deleted(change) ? IdList() : TRY(decode<IdList>(change.kv.value));
  partition.preference = members_of(list, participants);
  return {};
}

// The owners and the holders also survive the deletion of their key. The key counts as damaged until its value is
// decoded, so that each early return makes the controller restore the key.
Result<> apply_owners(Partition& partition, const client::Event& change, ParticipantTable& participants) {
  partition.owners_modified = revision_of(change);
  partition.owners_damaged = true;
  if (is_deleted(change)) return {};
  const IdList list = TRY(decode<IdList>(change.kv.value));
  partition.owners = members_of(list, participants);
  partition.tracks_holders = list.tracks_holders;
  partition.ceilings = list.ceilings;
  partition.owners_damaged = false;
  return {};
}

Result<> apply_holders(Partition& partition, const client::Event& change) {
  partition.holders_modified = revision_of(change);
  partition.holders_damaged = true;
  if (is_deleted(change)) return {};
  partition.holders = TRY(decode<Holders>(change.kv.value));
  partition.holders_damaged = false;
  return {};
}

}  // namespace

Result<> Partition::apply(const ParsedKey& key, const client::Event& change, const Model& model,
                          ParticipantTable& participants) {
  using Kind = ParsedKey::Kind;
  if (key.kind == Kind::Preference) return apply_preference(*this, change, participants);
  if (key.kind == Kind::Owners) return apply_owners(*this, change, participants);
  if (key.kind == Kind::Holders) return apply_holders(*this, change);
  if (key.kind == Kind::Weights) return apply_weights(*this, change);
  if (key.kind == Kind::Inquiry) return apply_inquiry(*this, key, change, participants);
  if (key.kind == Kind::Slot) {
    const std::optional<StateId> state = model.find(key.state, key.slot);
    if (!state || !model.is_bounded(*state)) return fail(Code::Invalid, "the model has no such slot");
    const DecisionInput::Slot slot{*state, key.slot};
    std::erase_if(slots, [&](const Slot& each) { return each.slot == slot; });
    if (!is_deleted(change)) slots.push_back({slot, change.kv.value.substr(0, kMaxName), change.kv.create_revision});
    return {};
  }
  // The key is an order or a report. Both share one entry, which exists as long as either key does.
  auto replica = std::ranges::find_if(replicas, [&](const ReplicaKeys& each) {
    return each.incarnation == key.incarnation && each.member->id == key.id;
  });
  if (replica == replicas.end()) {
    replica = replicas.insert(
        replica, {.member = participants.get(key.id), .incarnation = key.incarnation, .state = model.initial()});
  }
  Result<> read =
      key.kind == Kind::Order ? apply_order(*replica, change, model) : apply_report(*replica, change, model);
  if (replica->order_modified == 0 && replica->report_modified == 0) replicas.erase(replica);
  return read;
}

const ReplicaKeys* Partition::replica_of(const Member& member) const {
  const auto found = std::ranges::find_if(
      replicas, [&](const ReplicaKeys& each) { return each.member.get() == &member && each.is_current(); });
  return found == replicas.end() ? nullptr : &*found;
}

const InquiryKey* Partition::inquiry_of(const Member& member) const {
  const auto found = std::ranges::find_if(inquiries, [&](const InquiryKey& each) {
    return each.member.get() == &member && each.incarnation == member.incarnation();
  });
  return found == inquiries.end() ? nullptr : &*found;
}

Candidate Partition::candidate(const Member& member, const Model& model) const {
  Candidate result{.availability = member.availability(),
                   .state = model.initial(),
                   .primaries = static_cast<double>(member.primaries) / static_cast<double>(member.profile()->weight)};
  const ReplicaKeys* replica = replica_of(member);
  if (replica == nullptr) return result;
  result.state = replica->state;
  result.failed = !replica->error.empty();
  result.pending = replica->is_pending();
  // A replica without an order goes offline.
  result.ordered = replica->order_modified == 0 ? model.initial() : replica->ordered;
  result.stuck = !result.ordered;
  const bool is_in_transition = !result.stuck && result.pending && !result.failed && result.ordered != result.state;
  if (!is_in_transition) return result;
  const auto slot = std::ranges::find(slots, DecisionInput::Slot{*result.ordered, replica->slot}, &Slot::slot);
  const bool has_no_path = model.distance(result.state, *result.ordered) == 0;
  const bool slot_is_taken = slot != slots.end() && slot->holder != member.id;
  result.stuck = has_no_path || slot_is_taken;
  return result;
}

std::vector<DecisionInput::Slot> Partition::taken_slots(const Model& model) const {
  std::vector<DecisionInput::Slot> taken;
  taken.reserve(slots.size());
  for (const Slot& each : slots) taken.push_back(each.slot);
  for (const ReplicaKeys& each : replicas) {
    // An order reserves its slot while the order is pending. An answered order does so, too, if the slot's key was
    // deleted, because the replica then takes the slot again.
    const bool claims = each.is_current() && each.ordered && model.is_bounded(*each.ordered) && each.error.empty();
    if (claims && (each.is_pending() || std::ranges::count(slots, each.member->id, &Slot::holder) == 0)) {
      taken.push_back({*each.ordered, each.slot});
    }
  }
  return taken;
}

}  // namespace witan::placement
