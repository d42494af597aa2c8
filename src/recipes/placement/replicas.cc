#include "recipes/placement/replicas.h"

#include <algorithm>
#include <memory>
#include <ranges>

#include <fmt/format.h>

#include "client/connection/slices.h"
#include "foundation/base/check.h"
#include "foundation/base/planted.h"
#include "foundation/wire/json.h"

namespace witan::placement {
namespace {

using enum client::Condition::Kind;

// Handlers beyond the throttle, so that a failover does not wait for long copies.
constexpr size_t kExtraHandlers = 8;
// Limits the handlers that hang past their timeout, because each of them keeps a thread.
constexpr size_t kMostOverdue = 256;
// A write is repeated after this time if no change of its keys has arrived, for example because its slot is taken.
constexpr Duration kRewriteAfter = milliseconds(250);

}  // namespace

Replicas::Replicas(client::Session& session, const Keys& keys, Registration registration, const Definition& definition,
                   ReplicaHandlers& handlers, Function<void(Result<>)> on_progress)
    : session_(session), keys_(keys), incarnation_{std::move(registration.id), registration.place.create_revision},
      registration_(std::move(registration.place)), self_{incarnation_.id, std::move(registration.storage)},
      ledger_(registration.ledger), definition_(definition),
      first_definition_(std::make_shared<const Definition>(definition)), model_(definition.model), handlers_(handlers),
      on_progress_(std::move(on_progress)), batcher_(session.api()),
      holder_reads_(session.api(), keys, definition.strictness), retry_(session.api().loop()),
      reconcile_(session.api().loop(), [this] { reconcile(); }),
      orders_(follow(keys.orders(incarnation_), &Replicas::on_order)),
      reports_(follow(keys.reports(incarnation_), &Replicas::on_report)) {
  batcher_.use_reserve();  // a full quota must not prevent a failover
  for (client::Cache* cache : {&orders_, &reports_})
    cache->on_refusal([this](const Error& error) { on_progress_(error); });
}

Replicas::~Replicas() {
  for (const auto& [partition, replica] : replicas_) {
    if (replica.running) session_.api().loop().cancel(replica.running->timer);
    for (const Slot& slot : replica.slots)
      session_.held_keys().remove(slot.role.place.key, slot.role.place.create_revision);
  }
}

// ---- Changes of keys ----------------------------------------------------------------------------

client::Cache Replicas::follow(const std::string& prefix,
                               void (Replicas::*on_change)(PartitionId, const client::TableChange&)) {
  return {session_.api(), prefix, client::prefix_end(prefix), [this, on_change](const client::CacheUpdate& update) {
            for (const client::TableChange& change : update.changes) {
              const ParsedKey key = keys_.parse(change.item.key());
              const bool is_of_replica = key.kind == ParsedKey::Kind::Order || key.kind == ParsedKey::Kind::Report;
              if (!is_of_replica || key.partition >= definition_.partitions) continue;
              (this->*on_change)(key.partition, change);
              mark_dirty(key.partition);
            }
          }};
}

Replicas::Replica& Replicas::replica_of(PartitionId partition) {
  const auto [found, added] = replicas_.try_emplace(partition);
  found->second.partition = partition;
  if (added) found->second.state = model_.initial();
  return found->second;
}

void Replicas::on_order(PartitionId partition, const client::TableChange& change) {
  Replica& replica = replica_of(partition);
  const Revision before = std::exchange(replica.order_created, change.deleted ? 0 : change.item.create_revision());
  replica.order_modified = change.deleted ? 0 : change.item.mod_revision();
  replica.ordered.reset();
  replica.holders.reset();
  if (const Result<Order> order = decode<Order>(change.item.value())) {
    if (const auto state = model_.find(order->state, order->slot)) replica.ordered = {*state, *order};
  }
  const bool order_was_deleted = before != 0 && before != replica.order_created;
  if (!order_was_deleted || is_offline(replica)) return;
  // An operator has deleted the order, or the lease has ended.
  replica.must_go_offline = true;
  end_roles(replica);
}

// The report is the only way in which a replica learns of its slot, because the response to the claim can be lost. Each
// write of the report is conditional on the last one, so the watch shows every claim before the next write.
void Replicas::on_report(PartitionId partition, const client::TableChange& change) {
  Replica& replica = replica_of(partition);
  replica.report_modified = change.deleted ? 0 : change.item.mod_revision();
  replica.stored_report.reset();
  Result<Report> report = decode<Report>(change.item.value());
  if (!report) return;
  const std::optional<Report::Claim> claim = std::exchange(report->claim, std::nullopt);
  replica.stored_report = *std::move(report);
  const std::optional<StateId> state = claim ? model_.find(claim->state, claim->slot) : std::nullopt;
  if (!state || !model_.is_bounded(*state) || !session_.holds(registration_.lease)) return;
  // One transaction has written the report and created the slot, so the report's revision is the fencing token.
  const RoleGrant role{.id = ++ledger_.last_role,
                       .partition = partition,
                       .bounded_state = claim->state,
                       .place = {.key = keys_.slot(partition, claim->state, claim->slot),
                                 .lease = registration_.lease,
                                 .create_revision = replica.report_modified}};
  replica.slots.push_back({*state, role});
  session_.held_keys().add(role.place.key, role.place.create_revision,
                           [this, partition, id = role.id] { release(partition, id); });
  handlers_.on_role(role);
}

void Replicas::mark_dirty(PartitionId partition) {
  if (!replicas_.at(partition).dirty) dirty_.push_back(partition);
  replicas_.at(partition).dirty = true;
  reconcile_.schedule();
}

void Replicas::reconcile() {
  // After a pause of the process, the lease may have expired before the session has notified its listeners.
  if (!session_.holds(registration_.lease) && stepping_down_ != Reason::Lost) step_down(Reason::Lost);
  for (size_t left = client::kSliceKeys; left > 0 && !dirty_.empty(); --left) {
    const auto found = replicas_.find(dirty_.front());
    dirty_.pop_front();
    Replica& replica = found->second;
    replica.dirty = false;
    examine(replica);
    if (replica.is_leftover) publish_leftover(replica);
    const bool has_keys = replica.order_modified != 0 || replica.report_modified != 0 || replica.slots_deleting > 0;
    const bool must_write = can_write() && (has_keys || replica.writing);
    if (is_offline(replica) && replica.slots.empty() && !replica.dirty && !must_write) replicas_.erase(found);
  }
  if (!dirty_.empty()) reconcile_.schedule();
  start_hops();
  if (empty()) on_progress_({});
}

// Frees the slots that are no longer needed, queues the next hop, and sends the next write. A hop that needs a slot is
// queued only by a later call, after write_next() has claimed the slot.
void Replicas::examine(Replica& replica) {
  // A failed replica that must go offline gets one attempt to leave the error state, so that a stop always ends.
  if (leaving_ && replica.error) replica.must_go_offline = true;
  const bool goes_down = stepping_down_ || replica.must_go_offline;
  if (replica.error && goes_down && replica.was_reset && !replica.running) replica.error.reset();
  if (is_offline(replica)) replica.must_go_offline = replica.was_reset = false;
  end_unneeded_slots(replica);
  if (replica.running) interrupt(replica);
  acknowledge(replica);
  if (const std::optional<Goal> hop = next_hop(replica); hop && !lacks_slot(replica, hop->state)) {
    // Promotions and demotions sort first, so that a failover overtakes the waiting copies.
    const bool can_wait = !model_.is_bounded(replica.state) && !model_.is_bounded(hop->state);
    due_hops_.emplace(can_wait, replica.partition);
  }
  if (!can_write() || replica.writing) return;
  // A second write from the same revisions would fail, so the replica waits for a change or for retry_later().
  if (replica.last_write_basis == std::pair(replica.order_modified, replica.report_modified)) return;
  write_next(replica);
}

// ---- Roles --------------------------------------------------------------------------------------

void Replicas::release(PartitionId partition, uint64_t role) {
  const auto found = replicas_.find(partition);
  if (found == replicas_.end()) return;
  Replica& replica = found->second;
  if (replica.has_role && replica.role.id == role) {
    replica.must_go_offline = true;
    end_roles(replica);
  }
  for (Slot& slot : replica.slots) {
    if (slot.role.id == role) end_slot(replica, slot);
  }
  mark_dirty(partition);
}

void Replicas::step_down(Reason reason) {
  if (stepping_down_ == Reason::Lost) return;
  stepping_down_ = reason;
  for (auto& [partition, replica] : replicas_) {
    if (reason == Reason::Lost) end_roles(replica);
    mark_dirty(partition);
  }
}

void Replicas::leave() {
  leaving_ = true;
  for (const auto& [partition, replica] : replicas_) mark_dirty(partition);
}

void Replicas::give_up_writes() {
  writes_disabled_ = true;
  for (const auto& [partition, replica] : replicas_) mark_dirty(partition);
}

void Replicas::end_role(Replica& replica) {
  if (!replica.has_role) return;
  replica.has_role = false;
  handlers_.on_role_ended(replica.role);
}

void Replicas::end_slot(Replica& replica, Slot& slot) {
  if (slot.ended) return;
  slot.ended = true;
  session_.held_keys().remove(slot.role.place.key, slot.role.place.create_revision);
  handlers_.on_role_ended(slot.role);
  ++replica.slots_deleting;
  free_slot(slot.role);
}

void Replicas::end_roles(Replica& replica) {
  for (Slot& slot : replica.slots) end_slot(replica, slot);
  end_role(replica);
}

// An ended slot stays while the replica is in its state, because the hop out of the state names the role.
void Replicas::end_unneeded_slots(Replica& replica) {
  const StateId goal = replica.error ? model_.initial() : goal_of(replica).state;
  const auto in_use = [&](const Slot& slot) {
    return slot.state == replica.state || (replica.running && !replica.error && slot.state == replica.running->to);
  };
  for (Slot& slot : replica.slots) {
    if (!in_use(slot) && slot.state != goal) end_slot(replica, slot);
  }
  std::erase_if(replica.slots, [&](const Slot& slot) { return slot.ended && !in_use(slot); });
}

// The deletion is a write of its own, because a full quota rejects the report.
void Replicas::free_slot(const RoleGrant& role) {
  if (!can_write()) return;
  client::Write write;
  write.require(role.place.key, CreatedAt, role.place.create_revision).erase(role.place.key);
  batcher_.add(std::move(write), Instant::never(), [this, role](const Result<client::Written>& written) {
    if (!can_write()) return;
    if (written) {
      --replicas_.at(role.partition).slots_deleting;
      return mark_dirty(role.partition);
    }
    on_write_error(written.error());
    env::Loop& loop = session_.api().loop();
    loop.call_at(loop.now() + kRewriteAfter, guard_.wrap([this, role] { free_slot(role); }));
  });
}

Replicas::Slot* Replicas::slot_of(Replica& replica, StateId state) {
  const auto newest_first = replica.slots | std::views::reverse;
  const auto found = std::ranges::find(newest_first, state, &Slot::state);
  return found == newest_first.end() ? nullptr : &*found;
}

bool Replicas::lacks_slot(Replica& replica, StateId state) const {
  const Slot* slot = slot_of(replica, state);
  return model_.is_bounded(state) && (slot == nullptr || slot->ended);
}

// ---- Transitions --------------------------------------------------------------------------------

Replicas::Goal Replicas::goal_of(Replica& replica) const {
  const bool is_idle = replica.error || replica.state == model_.initial();
  if (leaving_ && is_idle && stepping_down_ != Reason::Lost) return {model_.initial(), Reason::Stopped};
  if (replica.must_go_offline) return {model_.initial(), Reason::Lost};
  // A replica that has lost only its slot is demoted, but need not go offline.
  if (lacks_slot(replica, replica.state)) return {stepping_down_ ? model_.initial() : model_.resting(), Reason::Lost};
  if (stepping_down_) return {model_.initial(), *stepping_down_};
  if (!replica.ordered) return {replica.state};
  return {replica.ordered->state, replica.ordered->order.reason};
}

std::optional<Replicas::Goal> Replicas::next_hop(Replica& replica) const {
  if (replica.running || is_blocked(replica)) return {};
  const Goal goal = goal_of(replica);
  if (!replica.error) {
    if (model_.distance(replica.state, goal.state) == 0) return {};
    return Goal{model_.next(replica.state, goal.state), goal.reason};
  }
  // The only hop out of the error state leads to the initial state. It needs a stop or a new order.
  if (stepping_down_ || replica.must_go_offline) return replica.was_reset ? std::nullopt : std::optional(goal);
  const bool is_new = replica.ordered && replica.order_modified > replica.acknowledged;
  return is_new && goal.state == model_.initial() ? std::optional(goal) : std::nullopt;
}

// A replica in the error state answers an order that it cannot follow with the error, so that the order takes no room
// of the throttle.
void Replicas::acknowledge(Replica& replica) const {
  if (!replica.ordered || must_retire(replica)) return;
  if (is_blocked(replica) && error_of(replica)) replica.acknowledged = replica.order_modified;
  const bool arrived = !replica.running && replica.state == replica.ordered->state;
  const bool is_stuck = !arrived && (!replica.running || replica.running->overdue);
  if (replica.error ? is_stuck : arrived) replica.acknowledged = replica.order_modified;
}

void Replicas::start_hops() {
  while (!due_hops_.empty() && ledger_.running < static_cast<size_t>(definition_.throttle) + kExtraHandlers) {
    const auto found = replicas_.find(due_hops_.extract(due_hops_.begin()).value().second);
    if (found == replicas_.end()) continue;
    // The goal may have changed while the replica was queued.
    const std::optional<Goal> hop = next_hop(found->second);
    if (hop && !lacks_slot(found->second, hop->state)) start_hop(found->second, *hop);
  }
}

void Replicas::start_hop(Replica& replica, Goal hop) {
  const PartitionId partition = replica.partition;
  CHECK(!replica.running, "two handlers run for one replica");
  if (replica.error) replica.was_reset = stepping_down_ || replica.must_go_offline;
  if (ledger_.overdue >= kMostOverdue) {
    replica.acknowledged = replica.order_modified;
    fail_replica(replica, fmt::format("{} handlers have not returned after their timeout: restart the participant",
                                      ledger_.overdue));
    return mark_dirty(partition);
  }
  if (is_offline(replica)) {
    // The role of the replica begins with its first hop, and is fenced by the key of the order.
    replica.role = {.id = ++ledger_.last_role,
                    .partition = partition,
                    .place = {.key = keys_.order(incarnation_, partition),
                              .lease = registration_.lease,
                              .create_revision = replica.order_created}};
    replica.has_role = true;
    handlers_.on_role(replica.role);
  }
  env::Loop& loop = session_.api().loop();
  replica.running = {.to = hop.state, .order = replica.order_modified};
  replica.running->timer =
      loop.call_at(loop.now() + definition_.transition_timeout, [this, partition] { time_out(partition); });
  ++ledger_.running;
  const Slot* slot = slot_of(replica, model_.is_bounded(hop.state) ? hop.state : replica.state);
  // The direction follows from the goal, because the number of an intermediate state says nothing about the direction.
  const Goal goal = goal_of(replica);
  std::optional<Ascent> ascent;
  const bool is_ordered_up = replica.ordered && goal.reason == Reason::Assigned && goal.state < replica.state;
  if (!replica.error && is_ordered_up) {
    ascent = {.ticket = {incarnation_, replica.order_modified},
              .definition = first_definition_,
              .epoch = replica.ordered->order.epoch,
              .is_first_attempt = replica.acknowledged != replica.order_modified};
  }
  handlers_.on_hop({.partition = partition,
                    .from = replica.error ? std::string(kErrorName) : model_.name(replica.state),
                    .to = model_.name(hop.state),
                    .reason = hop.reason,
                    .role = slot != nullptr ? slot->role : replica.role,
                    .ascent = std::move(ascent),
                    .timeout = definition_.transition_timeout});
}

// Before its timeout, only a hop upwards is interrupted, because a replica that stops needs the hops downwards anyway.
void Replicas::interrupt(Replica& replica) {
  Running& running = *replica.running;
  const StateId initial = model_.initial();
  const bool upwards = model_.is_bounded(running.to) || replica.state == initial ||
                       model_.distance(running.to, initial) > model_.distance(replica.state, initial);
  const bool is_unwanted = stepping_down_ || replica.must_go_offline || (leaving_ && !model_.serves(replica.state));
  const bool pointless = !replica.error && upwards && (is_unwanted || lacks_slot(replica, running.to));
  if (running.interrupted || (!pointless && !running.overdue)) return;
  running.interrupted = true;
  handlers_.on_interrupt(replica.partition);
}

void Replicas::time_out(PartitionId partition) {
  Replica& replica = replicas_.at(partition);
  Running& running = *replica.running;
  running.overdue = true;
  running.timer = 0;
  --ledger_.running;
  ++ledger_.overdue;
  ledger_.on_change(partition);
  replica.acknowledged = running.order;
  fail_replica(replica, fmt::format("the transition to {} timed out after {}", model_.name(running.to),
                                    wire::duration_text(definition_.transition_timeout)));
  mark_dirty(partition);
}

bool Replicas::runs_handler(PartitionId partition) const {
  const auto found = replicas_.find(partition);
  return found != replicas_.end() && found->second.running;
}

bool Replicas::is_active(PartitionId partition) const {
  const auto found = replicas_.find(partition);
  return found != replicas_.end() && !is_offline(found->second);
}

void Replicas::finish(PartitionId partition, const Result<>& outcome) {
  Replica& replica = replicas_.at(partition);
  CHECK(replica.running.has_value(), "a handler has returned twice");
  const Running running = *std::exchange(replica.running, std::nullopt);
  mark_dirty(partition);
  ledger_.on_change(partition);
  --(running.overdue ? ledger_.overdue : ledger_.running);
  if (running.overdue) return;  // time_out() has failed the replica
  session_.api().loop().cancel(running.timer);
  if (!outcome) {
    // An interrupted handler is expected to fail, so the replica leaves the error state without an operator's reset.
    replica.must_go_offline = replica.must_go_offline || running.interrupted;
    replica.acknowledged = running.order;
    return fail_replica(replica, outcome.error().message);
  }
  replica.error.reset();
  replica.state = running.to;
  if (replica.state == model_.initial()) return end_role(replica);
  if (!model_.serves(replica.state) || !replica.has_role || lacks_slot(replica, replica.state)) return;
  const Slot* slot = slot_of(replica, replica.state);
  handlers_.on_serving(slot != nullptr ? slot->role : replica.role, replica.state);
}

void Replicas::fail_replica(Replica& replica, std::string_view error) {
  replica.error = shortened(error.empty() ? "the handler failed" : error);
  replica.state = model_.initial();
  end_roles(replica);
}

// ---- Leftovers ----------------------------------------------------------------------------------

void Replicas::supersede() {
  CHECK(stepping_down_.has_value(), "replicas that follow their orders are superseded");
  for (auto& [partition, replica] : replicas_) {
    if (is_offline(replica)) continue;
    CHECK(!ledger_.leftovers.contains(partition), "two registrations have the same partition");
    ledger_.leftovers.emplace(partition, std::nullopt);
    replica.is_leftover = true;
    mark_dirty(partition);
  }
}

void Replicas::wake(PartitionId partition) {
  if (replicas_.contains(partition)) mark_dirty(partition);
  reconcile_.schedule();
}

bool Replicas::is_blocked(const Replica& replica) const {
  return !replica.is_leftover && ledger_.leftovers.contains(replica.partition);
}

std::optional<std::string> Replicas::error_of(const Replica& replica) const {
  return is_blocked(replica) ? ledger_.leftovers.at(replica.partition) : replica.error;
}

// Only an overdue handler counts as a failure. The controller would give up the data of a replica that is merely slow.
void Replicas::publish_leftover(Replica& replica) {
  std::optional<std::string>& published = ledger_.leftovers.at(replica.partition);
  if (is_offline(replica)) {
    replica.is_leftover = false;
    ledger_.leftovers.erase(replica.partition);
    ledger_.on_change(replica.partition);
  } else if (!published && replica.running && replica.running->overdue) {
    published = replica.error;
    ledger_.on_change(replica.partition);
  }
}

// ---- Holders ------------------------------------------------------------------------------------

void Replicas::read_holders(Replica& replica) {
  if (replica.reads_holders) return;
  replica.reads_holders = true;
  const PartitionId partition = replica.partition;
  holder_reads_.read(partition, [this, partition, order = replica.order_modified](Result<StoredHolders> stored) {
    const auto found = replicas_.find(partition);
    if (found == replicas_.end()) return;
    found->second.reads_holders = false;
    if (!stored) {
      on_holders_error(stored.error());
      return retry_later(partition);
    }
    // A read that began before the present order may be older than the holders on which the order relies.
    if (found->second.order_modified == order) found->second.holders = *std::move(stored);
    mark_dirty(partition);
  });
}

// Outside strict placements, a participant needs no rights below Keys::controls(): the controller records its epochs.
void Replicas::on_holders_error(const Error& error) {
  if (error.code != Code::Refused || definition_.is_strict()) return on_write_error(error);
  holders_denied_ = true;
}

// To *retire* a holder is to remove it from the record, so that its data may be deleted. In a strict placement only the
// primary does that, at the request of the controller. The order is acknowledged once this function returns false.
bool Replicas::must_retire(Replica& replica) const {
  if (!replica.ordered || replica.ordered->order.retire.empty() || !definition_.is_strict()) return false;
  if (replica.acknowledged == replica.order_modified || replica.state != 0 || lacks_slot(replica, 0)) return false;
  if (!replica.holders) return true;
  // The controller has counted the holders of its order's revision. After a later change, it must decide again.
  const std::optional<Holders>& record = replica.holders->record;
  if (!record || replica.holders->modified > replica.order_modified) return false;
  return replica.ordered->order.retire != self_.id && std::ssize(record->current) > definition_.min_holders;
}

client::Write Replicas::retirement(Replica& replica) const {
  const std::string key = keys_.holders(replica.partition);
  const client::Place& slot = slot_of(replica, 0)->role.place;
  Holders next = *replica.holders->record;
  next.retire(replica.ordered->order.retire);
  client::Write write;
  write.require(key, ModifiedAt, replica.holders->modified).require(slot.key, CreatedAt, slot.create_revision);
  write.put(key, encode(next));
  return write;
}

// The participant checks the holders itself, so that an outdated order cannot promote a replica without the data. A
// replica may claim as a holder, or if its order lets it begin the next *epoch*: a start without the old holders. If
// the placement compares data versions, a holder must also have won the comparison (comparison.h).
bool Replicas::add_holders_to_claim(const Replica& replica, client::Write& claim) const {
  const std::string key = keys_.holders(replica.partition);
  const std::optional<Holders>& record = replica.holders->record;
  claim.require(key, ModifiedAt, replica.holders->modified);
  if (!record) return !definition_.is_strict();
  if (definition_.extensions.compares_versions && !record->versions) return false;
  Holders next = *record;
  if (!record->find(self_)) {
    if (replica.ordered->order.epoch != record->next_epoch()) return false;
    // Only an operator gives up declared data, whatever the order says. An heir has that data under a new id.
    const bool is_heir = !definition_.is_strict() && std::ranges::any_of(record->current, [&](const Holder& each) {
      return has_same_storage(each, self_);
    });
    const bool is_planted = planted(Bug::HoldersIgnored) || planted(Bug::DeclaredDataReplaced);
    if (definition_.keeps_waiting_for(*record) && !is_heir && !is_planted) return false;
    next.begin_epoch(self_);
  } else if (record->versions && !record->versions->is_eligible(incarnation_)) {
    return false;
  }
  // The new primary will change the data, so the next promotion needs a new comparison.
  if (next.versions) {
    next.versions->confirmed[self_.id] = incarnation_.number;
    next.versions->eligible.clear();
    next.versions->primary = self_.id;
  }
  if (next != *record) claim.put(key, encode(next));
  return true;
}

// ---- Writes -------------------------------------------------------------------------------------

bool Replicas::can_write() const { return !writes_disabled_ && session_.holds(registration_.lease); }

bool Replicas::is_offline(const Replica& replica) const {
  return replica.state == model_.initial() && !replica.error && !replica.running;
}

Report Replicas::report_of(Replica& replica) const {
  const Slot* slot = slot_of(replica, replica.state);
  const std::optional<std::string> error = error_of(replica);
  return {.state = error ? std::string(kErrorName) : model_.name(replica.state),
          .order = replica.acknowledged,
          .token = slot != nullptr ? slot->role.place.create_revision : 0,
          .error = error.value_or("")};
}

// Sends at most one of four writes: the deletion of the keys of an offline replica that is no longer wanted, a changed
// report, the claim of a slot, or the retirement of a holder.
//
// Each write that creates the report also requires the order. A late copy of the write therefore fails after the
// deletion of both keys.
void Replicas::write_next(Replica& replica) {
  if (replica.order_modified == 0 && replica.report_modified == 0) return;
  const std::optional<Goal> hop = next_hop(replica);
  const bool is_wanted = !stepping_down_ && !leaving_ && replica.order_modified != 0 &&
                         (!replica.ordered || replica.ordered->state != model_.initial());
  const bool deletes_keys = is_offline(replica) && !is_wanted;
  const Report report = report_of(replica);
  const bool needs_no_report =
      replica.report_modified == 0 && replica.state == model_.initial() && report.error.empty();
  const bool is_reported = needs_no_report || replica.stored_report == report;
  // A changed report is written before the claim and not with it, because a claim fails while the slot is taken. The
  // controller would then never learn the replica's state.
  const bool report_allows_claim = is_reported || replica.report_modified == 0;
  const bool claims = report_allows_claim && hop && lacks_slot(replica, hop->state) && replica.slots_deleting == 0;
  if (!claims && !deletes_keys && is_reported) {
    if (!must_retire(replica)) return;
    if (!replica.holders) return read_holders(replica);
    return send(replica, retirement(replica));
  }

  const std::string report_key = keys_.report(incarnation_, replica.partition);
  const std::string order_key = keys_.order(incarnation_, replica.partition);
  client::Write write;
  write.require(report_key, ModifiedAt, replica.report_modified);
  if (claims || deletes_keys || replica.report_modified == 0)
    write.require(order_key, ModifiedAt, replica.order_modified);
  if (deletes_keys) {
    write.erase(report_key).erase(order_key);
  } else if (claims) {
    CHECK(replica.ordered && replica.ordered->state == hop->state, "a path passes through a state with a bound");
    return claim(replica, std::move(write));
  } else {
    write.put(report_key, encode(report), registration_.lease);
  }
  send(replica, std::move(write));
}

void Replicas::claim(Replica& replica, client::Write write) {
  if (model_.promotes_holders() && !holders_denied_) {
    if (!replica.holders) return read_holders(replica);
    const bool allowed = add_holders_to_claim(replica, write);
    if (!allowed) return retry_later(replica.partition);
  }
  Report report = report_of(replica);
  report.claim = {replica.ordered->order.state, replica.ordered->order.slot};
  const std::string slot = keys_.slot(replica.partition, report.claim->state, report.claim->slot);
  write.require(registration_.key, CreatedAt, registration_.create_revision);
  // This condition is the mutual exclusion. planted() is true only when a simulation tests its own checkers.
  if (!planted(Bug::SlotNotCompared)) write.require(slot, CreatedAt, 0);
  write.put(slot, incarnation_.id, registration_.lease);
  write.put(keys_.report(incarnation_, replica.partition), encode(report), registration_.lease);
  send(replica, std::move(write));
}

void Replicas::send(Replica& replica, client::Write write) {
  const PartitionId partition = replica.partition;
  CHECK(!replica.writing, "a replica has two writes in flight");
  replica.writing = true;
  replica.last_write_basis = {replica.order_modified, replica.report_modified};
  const auto sent = std::make_shared<const client::Write>(std::move(write));
  batcher_.add(sent, Instant::never(), [this, partition, sent](const Result<client::Written>& written) {
    if (!can_write()) return;
    const std::string holders = keys_.holders(partition);
    const bool uses_holders = std::ranges::count(sent->conditions, holders, &client::Condition::key) > 0;
    if (!written) uses_holders ? on_holders_error(written.error()) : on_write_error(written.error());
    Replica& writer = replicas_.at(partition);
    writer.writing = false;
    // The holders are not watched, so their copy is dropped when the result shows a change: either the condition on the
    // holders has failed, or a retirement, which has that condition first, has committed.
    if (written && sent->conditions[written->refused_by.value_or(0)].key == holders) {
      writer.holders.reset();
      writer.last_write_basis.reset();
    }
    mark_dirty(partition);
    retry_later(partition);
  });
}

void Replicas::retry_later(PartitionId partition) {
  const bool is_first = retries_.empty();
  retries_.insert(partition);
  if (!is_first) return;
  retry_.start(kRewriteAfter, [this] {
    for (const PartitionId each : std::exchange(retries_, {})) {
      if (!replicas_.contains(each)) continue;
      replicas_.at(each).last_write_basis.reset();
      replicas_.at(each).holders.reset();
      mark_dirty(each);
    }
  });
}

void Replicas::on_write_error(const Error& error) {
  if (error.code == Code::NotFound) session_.check(registration_.lease);
  if (!is_lasting(error)) return;
  holders_denied_ = false;  // other keys are refused, too, so the right to the holders may return with theirs
  on_progress_(error);
}

}  // namespace witan::placement
