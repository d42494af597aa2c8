#include "recipes/placement/verify/store.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace witan::verify {
namespace {

using StateKind = stored::State::Kind;
using OrderReason = stored::Order::Reason;
using RegistrationStatus = stored::Registration::Status;

bool has_kind(const std::optional<stored::State>& state, StateKind kind) { return state && state->kind == kind; }

}  // namespace

// ---- Changes ------------------------------------------------------------------------------------

void PlacementStore::apply(const PlacementRevision& revision) {
  revision_ = revision.number;
  when_ = revision.when;
  by_operator_ = revision.by_operator;
  std::vector<const stored::Order*> orders;  // of the controller
  for (const stored::Change& change : revision.changes) {
    const auto* order = std::get_if<stored::Order>(&change);
    if (order != nullptr && order->value && !by_operator_) orders.push_back(order);
    // The holders are applied before the checks, because the orders rely on the holders of their own transaction.
    // Applying them again below changes nothing.
    if (const auto* holders = std::get_if<stored::Holders>(&change)) replay(*holders);
  }
  check_controller(revision);
  for (const stored::Order* order : orders) check_order(*order, orders);
  check_throttles(orders);
  expects_no_orders_ = false;
  for (const stored::Change& change : revision.changes) std::visit([this](const auto& each) { replay(each); }, change);
  std::erase_if(replicas_, [](const auto& each) { return !each.second.order && !each.second.report; });
  track_empty_periods();
}

void PlacementStore::replay(const stored::Order& change) {
  Replica& replica = replicas_[change.replica];
  replica.order = change.value;
  replica.pending = change.value ? revision_ : 0;
  replica.by_operator = by_operator_;
}

void PlacementStore::replay(const stored::Report& change) {
  Replica& replica = replicas_[change.replica];
  replica.report = change.value;
  if (change.acknowledged == replica.pending) replica.pending = 0;
}

// Also notes the revisions at which writes may be lost legally, for the checker of the data.
void PlacementStore::replay(const stored::Holders& change) {
  const bool loses_all = change.current.empty() && !holders_.at(change.partition).current.empty();
  const stored::Holders& before = holders_.at(change.partition);
  if (change.timeouts > before.timeouts) timeouts_[change.partition].push_back(revision_);
  if ((loses_all || change.epoch > before.epoch) && by_operator_)
    accepted_losses_[change.partition].push_back(revision_);
  if (loses_all && !by_operator_) add_violation("holders", change.partition, "the last holder leaves");
  if (change.epoch > before.epoch && before.is_declared && definition_.copies && !by_operator_)
    add_violation("declared", change.partition, "an epoch begins without the declared data");
  holders_.at(change.partition) = change;
}

void PlacementStore::replay(const stored::Registration& change) {
  storages_.try_emplace({change.participant, change.incarnation}, change.storage);
  registrations_[{change.participant, change.incarnation}] = change.status;
  if (change.status == RegistrationStatus::Deleted) registrations_.erase({change.participant, change.incarnation});
}

void PlacementStore::replay(const stored::Drain& change) {
  DrainHistory& drained = drained_[change.participant];
  drained.exists = change.exists;
  if (change.exists || !drained.empty_since) return;
  drained.earlier.push_back({*std::exchange(drained.empty_since, std::nullopt), when_});
}

void PlacementStore::replay(const stored::Candidate& change) {
  change.exists ? void(candidates_.insert(change.created)) : void(candidates_.erase(change.created));
}

void PlacementStore::replay(const stored::Slot& change) {
  const std::tuple slot(change.partition, change.state, change.created);
  change.exists ? void(slots_.insert(slot)) : void(slots_.erase(slot));
}

void PlacementStore::replay(const stored::FencedWrite& change) {
  if (slots_.contains({change.partition, change.state, change.token})) return;
  add_violation("fenced", change.partition,
                fmt::format("a write with the token {} commits without its slot", change.token));
}

// A period is kept only if it ends legally: the drain is removed, or a holder returns with its data. If the participant
// gets a replica in any other way, the period is discarded, and check() finds no period for the drain.
void PlacementStore::track_empty_periods() {
  for (auto& [id, drained] : drained_) {
    const auto is_own = [&name = id](const auto& each) { return each.first.participant == name; };
    const auto is_registration = [&name = id](const auto& each) { return each.first.first == name; };
    const auto own = std::ranges::find_if(replicas_, is_own);
    if (drained.exists && own == replicas_.end()) {
      if (!drained.empty_since) drained.empty_since = when_;
      if (std::ranges::none_of(registrations_, is_registration)) drained.was_absent = true;
      continue;
    }
    const bool returns_with_data = drained.empty_since && drained.was_absent && is_holder(own->first);
    if (returns_with_data && !definition_.strict) drained.earlier.push_back({*drained.empty_since, when_});
    drained.empty_since.reset();
    drained.was_absent = false;
  }
}

// ---- The controller's writes --------------------------------------------------------------------

// An order does not name its writer, but the owners do. Each order must therefore come with the owners of its
// partition, and these must name the leader.
void PlacementStore::check_controller(const PlacementRevision& revision) {
  const int64_t leader = candidates_.empty() ? 0 : *candidates_.begin();
  std::set<uint32_t> with_owners;
  for (const stored::Change& change : revision.changes) {
    const auto* owners = std::get_if<stored::Owners>(&change);
    if (owners == nullptr) continue;
    with_owners.insert(owners->partition);
    if (leader != 0 && owners->controller == leader) continue;
    add_violation("controller", owners->partition,
                  fmt::format("the controller {} writes while the leader is {}", owners->controller, leader));
  }
  for (const stored::Change& change : revision.changes) {
    const auto* order = std::get_if<stored::Order>(&change);
    if (order == nullptr || !order->value || by_operator_ || with_owners.contains(order->replica.partition)) continue;
    add_violation("controller", order->replica.partition, "an order is written without the owners");
  }
}

// Checks the rules `still`, `holders`, `maintenance`, `dropped` and `minimum`. `given` has all orders of the revision.
void PlacementStore::check_order(const stored::Order& order, std::span<const stored::Order* const> given) {
  const auto& [partition, participant, incarnation] = order.replica;
  const Replica before = replica(order.replica);
  if (expects_no_orders_)
    add_violation("still", partition, fmt::format("{} gets an order without a reason", participant));
  const bool is_new = !before.order && !before.report && order.value->kind != StateKind::Initial;
  const bool has_data = is_holder(order.replica) || holders_.at(partition).former.contains(holder_name(order.replica));
  if (order.reason == OrderReason::Dropped && has_data) {
    add_violation("holders", partition,
                  fmt::format("{} is told to delete data that the record still names", participant));
  }
  if (definition_.maintenance && is_new && !has_data && std::ranges::count(owners_.at(partition), participant) == 0) {
    add_violation("maintenance", partition, fmt::format("{} gets a replica that it did not own", participant));
  }
  const bool stops_serving = !order.value->serves() && before.report && before.report->serves();
  if (!stops_serving) return;
  // Counts the holders that still serve after all orders of this revision, which excludes the replica of `order`.
  const auto others_serving = static_cast<size_t>(std::ranges::count_if(replicas_, [&](const auto& each) {
    const auto new_order =
        std::ranges::find(given, each.first, [](const stored::Order* other) { return other->replica; });
    const std::optional<stored::State>& next = new_order == given.end() ? each.second.order : (*new_order)->value;
    return each.first.partition == order.replica.partition && each.second.report && each.second.report->serves() &&
           (!next || next->serves()) && is_confirmed(each.first);
  }));
  if (order.reason == OrderReason::Dropped && others_serving < definition_.states.size()) {
    add_violation("dropped", partition,
                  fmt::format("{} drops its replica while {} of {} others serve", participant, others_serving,
                              definition_.states.size()));
  } else if (before.report->kind == StateKind::Resting && others_serving < definition_.least &&
             is_confirmed(order.replica) && status_of(order.replica) != RegistrationStatus::Leaving) {
    add_violation("minimum", partition,
                  fmt::format("{} stops its replica while {} of {} others serve", participant, others_serving,
                              definition_.least));
  }
}

// Whether the order must obey the throttles. Exempt are an order into a state with a bound, an order that continues
// from an intermediate state, an order that replaces an unfulfilled one, and any order to a leaving or drained
// participant.
bool PlacementStore::is_throttled(const stored::Order& order) const {
  const Replica before = replica(order.replica);
  const bool rises = has_kind(before.report, StateKind::Passing) && order.reason == OrderReason::Assigned;
  const bool differs_from_order = before.order && before.report && before.report->kind != StateKind::Error &&
                                  before.order->name != before.report->name;
  const auto drained = drained_.find(order.replica.participant);
  return order.value->kind != StateKind::Bounded && !rises && before.pending == 0 && !differs_from_order &&
         status_of(order.replica) == RegistrationStatus::Live && (drained == drained_.end() || !drained->second.exists);
}

// Counts the orders that were pending before this revision, and then admits the new orders one by one.
// The controller may not have seen the orders of the operator yet, so these do not count.
void PlacementStore::check_throttles(const std::vector<const stored::Order*>& orders) {
  if (orders.empty()) return;
  std::map<std::string, size_t> pending;
  size_t total = 0;
  for (const auto& [id, each] : replicas_) {
    const auto is_replaced = [&same = id](const stored::Order* order) { return order->replica == same; };
    if (each.pending == 0 || each.by_operator || !status_of(id) || std::ranges::any_of(orders, is_replaced)) continue;
    ++pending[id.participant];
    ++total;
  }
  for (const stored::Order* order : orders) {
    if (!is_throttled(*order)) continue;
    size_t& own = pending[order->replica.participant];
    if (own >= definition_.throttle || total >= definition_.total_throttle) {
      add_violation(
          "throttle", order->replica.partition,
          fmt::format("{} gets an order while {} of its orders and {} in all are pending; the limits are {} and {}",
                      order->replica.participant, own, total, definition_.throttle, definition_.total_throttle));
    }
    ++own;
    ++total;
  }
}

// ---- Results ------------------------------------------------------------------------------------

std::string PlacementStore::unconverged() const {
  if (definition_.states.empty()) return "the definition is missing";
  if (definition_.maintenance) return "maintenance is on";
  for (const auto& [id, drained] : drained_) {
    if (drained.exists) return id + " is drained";
  }
  for (const auto& [registration, status] : registrations_) {
    if (status != RegistrationStatus::Live) return registration.first + " is leaving";
  }
  for (uint32_t partition = 0; partition < owners_.size(); ++partition) {
    const std::string flaw = unconverged(partition);
    if (!flaw.empty()) return fmt::format("{} ({})", flaw, fmt::join(describe_partition(partition), "; "));
  }
  return "";
}

std::string PlacementStore::unconverged(uint32_t partition) const {
  const std::vector<std::string>& owners = owners_[partition];
  size_t replicas = 0;
  for (const auto& [id, each] : replicas_) {
    if (id.partition != partition) continue;
    ++replicas;
    if (each.pending != 0) return "an order is pending";
    if (!is_confirmed(id)) return id.participant + " is no holder";
    const auto position = static_cast<size_t>(std::ranges::find(owners, id.participant) - owners.begin());
    if (position >= std::min(owners.size(), definition_.states.size()) || !status_of(id) || !each.report ||
        each.report->name != definition_.states[position]) {
      return fmt::format("the replica on {} has the wrong state", id.participant);
    }
  }
  if (holders_[partition].current.size() != replicas) return "a holder has no replica";
  const size_t wanted = std::min(definition_.states.size(), registrations_.size());
  return replicas == wanted && owners.size() == wanted ? "" : fmt::format("{} of {} replicas exist", replicas, wanted);
}

// A successful drain must overlap a period in which its participant had no replica.
std::vector<Violation> PlacementStore::check(const std::vector<PlacementDrain>& drains) const {
  Findings findings = findings_;
  for (const PlacementDrain& drain : drains) {
    const auto known = drained_.find(drain.participant);
    DrainHistory drained = known == drained_.end() ? DrainHistory() : known->second;
    if (drained.empty_since) drained.earlier.push_back({*drained.empty_since});
    const auto is_during = [&](const EmptyPeriod& each) {
      return each.from <= drain.ended && each.until >= drain.began;
    };
    if (std::ranges::any_of(drained.earlier, is_during)) continue;
    findings.add("drained", fmt::format("{} has a replica after its drain has ended", drain.participant),
                 {fmt::format("{} to {}: the drain", describe(drain.began), describe(drain.ended))});
  }
  return findings.take();
}

std::optional<RegistrationStatus> PlacementStore::status_of(const stored::ReplicaId& replica) const {
  const auto found = registrations_.find({replica.participant, replica.incarnation});
  return found == registrations_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<int64_t> PlacementStore::accepted_losses(uint32_t partition) const {
  const auto found = accepted_losses_.find(partition);
  return found == accepted_losses_.end() ? std::vector<int64_t>() : found->second;
}

std::vector<int64_t> PlacementStore::timeouts(uint32_t partition) const {
  const auto found = timeouts_.find(partition);
  return found == timeouts_.end() ? std::vector<int64_t>() : found->second;
}

bool PlacementStore::is_confirmed(const stored::ReplicaId& id) const {
  const auto& confirmed = holders_.at(id.partition).confirmed;
  if (!confirmed || !is_holder(id)) return is_holder(id);
  return confirmed->contains(id.participant) && confirmed->at(id.participant) == id.incarnation;
}

std::string PlacementStore::holder_name(const stored::ReplicaId& id) const {
  const auto storage = storages_.find({id.participant, id.incarnation});
  return storage == storages_.end() ? id.participant : id.participant + storage->second;
}

PlacementStore::Replica PlacementStore::replica(const stored::ReplicaId& id) const {
  const auto found = replicas_.find(id);
  return found == replicas_.end() ? Replica() : found->second;
}

std::vector<std::string> PlacementStore::describe_partition(uint32_t partition) const {
  std::vector<std::string> lines{fmt::format("partition {}, owners {}, holders {}", partition,
                                             fmt::join(owners_.at(partition), " "),
                                             fmt::join(holders_.at(partition).current, " "))};
  for (const auto& [id, each] : replicas_) {
    if (id.partition != partition) continue;
    lines.push_back(fmt::format("{}/{} reports {}, order {}{}", id.participant, id.incarnation,
                                each.report ? each.report->name : "nothing", each.order ? each.order->name : "none",
                                each.pending != 0 ? ", pending" : ""));
  }
  return lines;
}

void PlacementStore::add_violation(const char* rule, uint32_t partition, const std::string& what) {
  findings_.add(rule, fmt::format("{}, in revision {} at {}", what, revision_, describe(when_)),
                describe_partition(partition));
}

}  // namespace witan::verify
