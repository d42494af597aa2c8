#include "recipes/placement/board.h"

#include <algorithm>

#include "foundation/base/check.h"
#include "recipes/placement/inquiry_writes.h"

namespace witan::placement {
namespace {

// The pause before a replica that is no holder copies again, so that a copy that always fails makes no busy loop.
constexpr Duration kRepeatCopyAfter = seconds(1);
// Many weights arrive in several transactions, and a plan for a part of them would make needless moves.
constexpr Duration kWeightsDebounce = seconds(1);
constexpr Duration kLongestWeightsDelay = seconds(10);  // for weights that change all the time

bool has(const Members& members, const MemberRef& member) { return std::ranges::count(members, member) > 0; }

// Finds an order of an ended registration that has no report. The controller must delete such an order, because a
// participant that stops before it has learned its incarnation does not know the key.
const ReplicaKeys* find_orphaned_order(const Partition& partition) {
  const auto found = std::ranges::find_if(
      partition.replicas, [](const ReplicaKeys& each) { return !each.is_current() && each.report_modified == 0; });
  return found == partition.replicas.end() ? nullptr : &*found;
}

// Whether `holders` must be written. The empty record of a new partition is not worth a step of its own.
bool are_holders_due(const Partition& partition, const std::optional<Holders>& holders) {
  if (!holders) return false;
  if (partition.holders_damaged) return true;
  if (!partition.holders) return holders->epoch != 0 || !holders->current.empty();
  return holders != partition.holders || !partition.tracks_holders;
}

bool needs_record_update(const Board::Entry& entry) {
  return entry.next_owners != entry.owners || entry.owners_damaged || entry.holders_due || entry.ceilings_due ||
         find_orphaned_order(entry) != nullptr;
}

// Converts a directive to the record of an order. `replica` has the last order, and may be null.
Order order_of(const Directive& directive, const PartitionView& view, const ReplicaKeys* replica, const Model& model) {
  Order order{model.name(directive.state), directive.slot, directive.reason};
  if (directive.retire) order.retire = view.holders->current.at(*directive.retire).id;
  const Candidate& candidate = view.input.candidates[directive.candidate];
  // Only a replica that goes up without the data needs the permission to begin an epoch. Lower numbers are higher
  // states.
  if (candidate.holder || directive.state >= candidate.state) return order;
  if (view.input.may_begin_epoch) {
    order.epoch = view.holders->next_epoch();
  } else if (replica != nullptr && !model.has_primary()) {
    // Several replicas begin the epoch together, and the slower ones may need further orders for their path.
    order.epoch = replica->epoch;
  }
  return order;
}

}  // namespace

Board::Board(Keys keys, Definition definition, Revision controller)
    : keys_(std::move(keys)), controller_(controller), definition_(std::move(definition)), participants_(keys_),
      entries_(static_cast<size_t>(definition_.partitions)) {}

// ---- Changes ------------------------------------------------------------------------------------

Result<> Board::apply(const client::Event& change) {
  using Kind = ParsedKey::Kind;
  const ParsedKey key = keys_.parse(change.kv.key);
  switch (key.kind) {
    case Kind::Foreign: return fail(Code::Invalid, "the key is not one of a placement");
    case Kind::Controller: return {};
    case Kind::Definition: return apply_definition(change);
    case Kind::Live:
    case Kind::Member:
    case Kind::Drain: return participants_.apply(key, change);
    case Kind::Preference:
    case Kind::Weights:
    case Kind::Inquiry:
    case Kind::Owners:
    case Kind::Holders:
    case Kind::Order:
    case Kind::Report:
    case Kind::Slot: break;
  }
  if (key.partition >= entries_.size()) return fail(Code::Invalid, "the placement has no such partition");
  Entry& entry = entries_[key.partition];
  // Each step compares and writes the owners, so the undecided step has now either committed or can never commit.
  if (key.kind == Kind::Owners) entry.step = 0;
  if (key.kind == Kind::Preference) plan_due_ = true;
  if (key.kind == Kind::Weights) weights_changed_ = true;
  mark_dirty(key.partition);
  return entry.apply(key, change, definition_.model, participants_);
}

Result<> Board::apply_definition(const client::Event& change) {
  definition_modified_ = change.type == client::EventType::Delete ? 0 : change.kv.mod_revision;
  definition_created_ = change.kv.create_revision;
  Definition next = TRY(decode<Definition>(change.kv.value));
  if (!next.continues(definition_)) return fail(Code::Invalid, "the partitions and the model cannot change");
  definition_ = std::move(next);
  definition_changed_ = true;
  return {};
}

void Board::mark_dirty(PartitionId partition) {
  if (!entries_[partition].dirty) dirty_.push_back(partition);
  entries_[partition].dirty = true;
}

void Board::mark_all_dirty() {
  for (PartitionId partition = 0; partition < entries_.size(); ++partition) mark_dirty(partition);
}

void Board::review_weights() {
  if (weights_changed_) {
    weights_changed_ = false;
    weights_calm_at_ = now_ + kWeightsDebounce;
    weights_overdue_at_ = std::min(weights_overdue_at_, now_ + kLongestWeightsDelay);
  }
  if (now_ < std::min(weights_calm_at_, weights_overdue_at_)) return;
  weights_calm_at_ = weights_overdue_at_ = Instant::never();
  plan_due_ = true;
}

std::vector<client::Write> Board::review(Instant now) {
  now_ = now;
  review_weights();
  while (!timers_.empty() && timers_.begin()->first <= now) {
    mark_dirty(timers_.begin()->second);
    timers_.erase(timers_.begin());
  }
  const bool redefined = std::exchange(definition_changed_, false);
  if (!redefined && now < participants_.next_due()) return {};
  ParticipantTable::Review review = participants_.review(definition_, now);
  // Without a plan, the owners are the target, so no data moves.
  if (is_frozen()) planned_ = false;
  if (redefined || review.hosts_changed) plan_due_ = true;
  if (redefined || review.hosts_changed || review.fitness_changed) mark_all_dirty();
  // A new definition may have changed the throttle.
  for (const auto& [id, member] : participants_.members()) update_ready(*member);
  return std::move(review.writes);
}

Instant Board::next_due() const {
  const Instant pause = timers_.empty() ? Instant::never() : timers_.begin()->first;
  return std::min({participants_.next_due(), pause, weights_calm_at_, weights_overdue_at_});
}

bool Board::settle(size_t limit) {
  for (; limit > 0 && !dirty_.empty(); --limit) {
    const PartitionId partition = dirty_.front();
    dirty_.pop_front();
    entries_[partition].dirty = false;
    examine(partition);
  }
  return dirty_.empty();
}

void Board::forget(PartitionId partition, uint64_t step) {
  if (entries_[partition].step != step) return;
  entries_[partition].step = 0;
  mark_dirty(partition);
}

bool Board::is_idle() const {
  return dirty_.empty() && urgent_.empty() && timers_.empty() && pending_ == 0 && waiting_ == 0 &&
         (is_frozen() || !(plan_due_ || planning_));
}

// ---- Examination of a partition -----------------------------------------------------------------

// A partition without a record was new in the backup, but may have got data since then.
bool Board::has_restored_holders(const Entry& entry) const {
  if (restored_ == 0 || definition_.extensions.compares_versions) return false;
  if (std::max(entry.holders_modified, definition_created_) > restored_) return false;
  if (definition_.is_strict()) return true;
  if (entry.holders) return definition_.keeps_waiting_for(*entry.holders);
  return std::ranges::any_of(participants_.members(), [](const auto& each) {
    return each.second->profile() != nullptr && !each.second->profile()->storage.empty();
  });
}

PartitionView Board::view_of(const Entry& entry) const {
  if (has_restored_holders(entry)) return {.holders = entry.holders};
  TargetState state = plan_due_ || planning_ ? TargetState::Planning : TargetState::Planned;
  if (is_frozen()) state = TargetState::Frozen;
  const bool timed_out = entry.skips_at && now_ >= *entry.skips_at;
  return make_partition_view({entry, target_of(entry), participants_, definition_, timed_out}, state);
}

MemberRef Board::heir_or_self(const MemberRef& member) const {
  const MemberRef heir = member->heir.empty() ? nullptr : participants_.find(member->heir);
  return heir != nullptr && heir->counted ? heir : member;
}

void Board::follow_heirs(Entry& entry) const {
  const auto replace = [this](Members& members) {
    bool replaced = false;
    for (MemberRef& member : members) {
      const MemberRef heir = heir_or_self(member);
      if (has(members, heir)) continue;
      member = heir;
      replaced = true;
    }
    return replaced;
  };
  replace(entry.target);
  const bool has_new_owner = replace(entry.owners);
  // The flag makes the next step store the new owners.
  if (has_new_owner) entry.owners_damaged = true;
}

Members Board::heirs_of_holders(const Entry& entry) const {
  if (!entry.holders) return {};
  Members heirs;
  for (const Holder& holder : entry.holders->current) heirs.push_back(participants_.heir_of(holder));
  if (entry.holders->current.empty()) {
    for (const FormerHolder& former : entry.holders->former) heirs.push_back(participants_.heir_of(former.holder));
  }
  std::erase_if(heirs, [](const MemberRef& heir) { return heir == nullptr || !heir->counted; });
  return heirs;
}

// The deadline is computed anew each time, because the definition's timeout can change during the wait.
void Board::update_holder_timeout(PartitionId partition, const Comparison& comparison) {
  Entry& entry = entries_[partition];
  if (entry.skips_at) timers_.erase({*entry.skips_at, partition});
  // The timeout keeps running while a holder that has just returned is asked for its version.
  if (!comparison.may_time_out && comparison.state != Comparison::State::Asking) entry.waits_since.reset();
  if (comparison.may_time_out && !entry.waits_since) entry.waits_since = now_;
  const milliseconds timeout = definition_.extensions.holder_timeout;
  const bool had_expired = entry.skips_at && now_ >= *entry.skips_at;
  entry.skips_at.reset();
  if (!entry.waits_since || timeout == milliseconds::zero()) return;
  entry.skips_at = *entry.waits_since + timeout;
  // An expiry that this examination has seen gets no new timer, which would fire in a busy loop.
  if (!had_expired || now_ < *entry.skips_at) timers_.emplace(*entry.skips_at, partition);
}

// A replica's pause begins when decide() first asks for its repetition, and is forgotten when decide() stops asking.
// Each replica needs its own pause after every copy, because the primary can admit the copy only in that time.
std::vector<Directive> Board::due_orders(PartitionId partition, const PartitionView& view) {
  std::vector<Repetition>& repetitions = entries_[partition].repetitions;
  const std::vector<Repetition> earlier = std::exchange(repetitions, {});
  for (const Repetition& each : earlier) timers_.erase({each.due_at, partition});
  std::vector<Directive> due;
  for (const Directive& order : decide(definition_, view.input)) {
    if (order.repeats_copy) {
      const std::string& id = view.members[order.candidate]->id;
      const auto known = std::ranges::find(earlier, id, &Repetition::id);
      const Instant due_at = known != earlier.end() ? known->due_at : now_ + kRepeatCopyAfter;
      repetitions.push_back({id, due_at});
      if (now_ < due_at) {
        timers_.emplace(due_at, partition);
        continue;
      }
    }
    due.push_back(order);
  }
  return due;
}

// Fills up to `replicas` places, in this order: participants of the target that have a replica or are owners already,
// the other previous owners, and any others with a replica. A participant of the target thus displaces an old owner
// only with its first order.
Members Board::owners_after(const Entry& entry, const PartitionView& view) const {
  const Members& target = target_of(entry);
  Members occupied;
  MemberRef primary;
  for (size_t i = 0; i < view.members.size(); ++i) {
    const StateId heading = view.input.candidates[i].heading();
    if (heading != definition_.model.initial()) occupied.push_back(view.members[i]);
    if (heading == 0 && definition_.model.has_primary()) primary = view.members[i];
  }
  Members owners;
  const auto add = [&](const MemberRef& member) {
    const bool has_place = std::ssize(owners) < definition_.replicas && !has(owners, member);
    if (has_place && (member->counted || (is_frozen() && member->profile() != nullptr))) owners.push_back(member);
  };
  for (const MemberRef& member : target) {
    if (has(occupied, member) || has(entry.owners, member)) add(member);
  }
  std::ranges::for_each(entry.owners, add);
  std::ranges::for_each(occupied, add);
  // The first owner is the primary of the next plan. The present primary stands in until the target's has the data.
  const bool has_planned_primary = !target.empty() && has(owners, target[0]);
  const auto present = std::ranges::find(owners, primary);
  if (!has_planned_primary && present != owners.end()) std::rotate(owners.begin(), present, present + 1);
  return owners;
}

void Board::examine(PartitionId partition) {
  Entry& entry = entries_[partition];
  if (entry.step != 0) return;
  follow_heirs(entry);
  const PartitionView view = view_of(entry);
  update_queues(partition, view, due_orders(partition, view));
  update_holder_timeout(partition, view.comparison);
  // A trial run: step_of() builds the real write. Questions for versions are urgent, because a promotion waits for
  // them.
  client::Write inquiries;
  add_inquiry_writes(inquiries, keys_, partition, entry, view.comparison);
  if (!inquiries.changes.empty()) urgent_.insert(partition);
  if (needs_record_update(entry)) record_updates_.insert(partition);
}

// Subtracts what the partition has added last time, and adds its present replicas, so that no sum over all partitions
// is ever needed.
void Board::count_loads(Entry& entry, const PartitionView& view) {
  for (const auto& [member, primary, pending] : entry.loads) {
    CHECK(member->replicas > 0, "a replica was not counted");
    --member->replicas;
    subtract_amounts(member->used, entry.counted_weights);
    if (primary) --member->primaries;
    if (!pending) continue;
    CHECK(member->pending > 0 && pending_ > 0, "a pending transition was not counted");
    --member->pending;
    --pending_;
    update_ready(*member);
  }
  entry.loads.clear();
  entry.counted_weights = weights_of(entry.weights, definition_.extensions.dimensions);
  for (size_t i = 0; i < view.members.size(); ++i) {
    const Candidate& each = view.input.candidates[i];
    if (!each.ordered && !each.pending) continue;
    const bool primary = each.heading() == 0 && definition_.model.has_primary();
    Member& member = *entry.loads.emplace_back(view.members[i], primary, each.pending).member;
    ++member.replicas;
    add_amounts(member.used, entry.counted_weights);
    if (primary) ++member.primaries;
    if (!each.pending) continue;
    ++member.pending;
    ++pending_;
    update_ready(member);
  }
}

void Board::update_queues(PartitionId partition, const PartitionView& view, const std::vector<Directive>& wanted) {
  Entry& entry = entries_[partition];
  urgent_.erase(partition);
  record_updates_.erase(partition);
  count_loads(entry, view);
  for (const auto& [member, urgency] : std::exchange(entry.wants, {})) {
    waiting_ -= member->waiting.erase({urgency, partition});
    update_ready(*member);
  }
  for (const Directive& order : wanted) {
    if (order.urgency == Urgency::Immediate) {
      urgent_.insert(partition);
      continue;
    }
    const MemberRef& member = entry.wants.emplace_back(view.members[order.candidate], order.urgency).first;
    member->waiting.emplace(order.urgency, partition);
    ++waiting_;
    update_ready(*member);
  }
  entry.next_owners = owners_after(entry, view);
  entry.holders_due = are_holders_due(entry, view.holders);
  entry.ceilings_due = entry.holders && view.comparison.ceilings != entry.ceilings;
}

// The throttled transitions wait in two levels: each member has a sorted queue, and ready_ has the first entry of each
// member with room. The first entry of ready_ is thus the most urgent transition that no member's throttle blocks.
void Board::update_ready(Member& member) {
  const bool is_next = !member.waiting.empty() && std::cmp_less(member.pending, definition_.throttle);
  const std::optional<Want> head = is_next ? std::optional(*member.waiting.begin()) : std::nullopt;
  if (head == member.head) return;
  if (member.head) ready_.erase(ready_.find(*member.head));
  member.head = head;
  if (head) ready_.insert(*head);
}

// ---- Steps --------------------------------------------------------------------------------------

std::vector<Step> Board::next_steps(size_t limit) {
  std::vector<Step> steps;
  while (steps.size() < limit && definition_modified_ != 0) {
    const std::optional<PartitionId> next = most_urgent();
    if (!next) break;
    std::optional<Step> step = step_of(*next);
    if (step) steps.push_back(*std::move(step));
  }
  return steps;
}

std::optional<PartitionId> Board::most_urgent() const {
  if (!urgent_.empty()) return *urgent_.begin();
  // The counters of the throttles are right only when all partitions are examined.
  if (!dirty_.empty()) return {};
  if (!ready_.empty() && std::cmp_less(pending_, definition_.total_throttle)) return ready_.begin()->second;
  if (!record_updates_.empty()) return *record_updates_.begin();
  return {};
}

bool Board::has_room(const Member& member, Urgency urgency) const {
  const bool is_most_urgent = (ready_.empty() || urgency <= ready_.begin()->first) &&
                              (member.waiting.empty() || urgency <= member.waiting.begin()->first);
  return dirty_.empty() && is_most_urgent && std::cmp_less(member.pending, definition_.throttle);
}

// Decides again, because the choice of a stand-in depends on the steps of other partitions.
std::optional<Step> Board::step_of(PartitionId partition) {
  Entry& entry = entries_[partition];
  CHECK(entry.step == 0, "a partition with an undecided step is queued");
  PartitionView view = view_of(entry);
  const std::vector<Directive> wanted = due_orders(partition, view);
  Step step{.partition = partition, .number = last_step_ + 1};
  step.write.require(keys_.owners(partition), client::Condition::Kind::ModifiedAt, entry.owners_modified);
  step.write.require(keys_.holders(partition), client::Condition::Kind::ModifiedAt, entry.holders_modified);
  add_orders(step.write, partition, view, wanted);
  add_inquiry_writes(step.write, keys_, partition, entry, view.comparison);
  // No order is admitted now, so the orders return to their queues.
  if (step.write.changes.empty()) {
    update_queues(partition, view, wanted);
    if (!needs_record_update(entry)) return {};
  }
  if (const ReplicaKeys* orphan = find_orphaned_order(entry)) {
    step.write.erase(keys_.order({orphan->member->id, orphan->incarnation}, partition));
  }
  // The orders count for the throttles from now on. The partition leaves the queues until the step is decided.
  update_queues(partition, view, {});
  add_records(step.write, partition, view);
  entry.step = ++last_step_;
  return step;
}

void Board::add_orders(client::Write& write, PartitionId partition, PartitionView& view,
                       const std::vector<Directive>& wanted) const {
  size_t pending = pending_;
  bool reduces_replicas = false;
  for (const Directive& order : wanted) {
    const Member& member = *view.members[order.candidate];
    const bool fits = std::cmp_less(pending, definition_.total_throttle) && has_room(member, order.urgency);
    const bool is_throttled = order.urgency != Urgency::Immediate && !fits;
    const bool step_is_full = write.changes.size() == kMaxReplicas;  // a step must fit into one transaction
    if (is_throttled || step_is_full) continue;
    add_order(write, partition, view, order);
    // The holder leaves the set together with the order to delete its data. A strict primary has retired the holder.
    if (order.reason == Reason::Dropped && view.input.candidates[order.candidate].holder) {
      CHECK(!definition_.is_strict(), "a holder of a strict placement is dropped");
      view.holders->retire(member.id);
    }
    Candidate& candidate = view.input.candidates[order.candidate];
    reduces_replicas = reduces_replicas || order.state > candidate.state || candidate.stuck || order.retire;
    candidate.ordered = order.state;
    candidate.pending = true;
    ++pending;
  }
  if (!reduces_replicas) return;
  // Taking a replica down is safe only while the other replicas serve, so the step requires unchanged reports. The
  // limit covers each replica and a successor, and bounds the size of the transaction.
  for (size_t i = 0; i < std::min(view.members.size(), 2 * kMaxReplicas); ++i) {
    const Member& member = *view.members[i];
    if (const ReplicaKeys* replica = entries_[partition].replica_of(member)) {
      write.require(keys_.report({member.id, member.incarnation()}, partition), client::Condition::Kind::ModifiedAt,
                    replica->report_modified);
    }
  }
}

void Board::add_records(client::Write& write, PartitionId partition, const PartitionView& view) const {
  const Entry& entry = entries_[partition];
  if (view.holders && (view.holders != entry.holders || entry.holders_damaged)) {
    write.put(keys_.holders(partition), encode(*view.holders));
  }
  // The owners are written even if they are unchanged, because their new revision ends the step.
  IdList owners{.ids = {}, .controller = controller_, .tracks_holders = true, .ceilings = view.comparison.ceilings};
  for (const MemberRef& member : entry.next_owners) owners.ids.push_back(member->id);
  write.put(keys_.owners(partition), encode(owners));
}

// The conditions ensure that a participant gets no replica after it was drained or has begun to leave.
void Board::add_order(client::Write& write, PartitionId partition, const PartitionView& view,
                      const Directive& order) const {
  using enum client::Condition::Kind;
  const Member& member = *view.members[order.candidate];
  const ReplicaKeys* replica = entries_[partition].replica_of(member);
  const std::string key = keys_.order({member.id, member.incarnation()}, partition);
  write.require(key, ModifiedAt, replica != nullptr ? replica->order_modified : 0)
      .require(member.live()->key, ModifiedAt, member.live()->modified)
      .require(keys_.drain(member.id), ModifiedAt, member.drain_modified)
      .put(key, encode(order_of(order, view, replica, definition_.model)), member.live()->lease);
}

// ---- Plans --------------------------------------------------------------------------------------

Members Board::preferred(const Partition& partition) const {
  Members members;
  for (const MemberRef& member : partition.preference) {
    if (member->counted && std::ssize(members) < definition_.replicas) members.push_back(member);
  }
  return members;
}

bool Board::awaits_plan() const {
  constexpr size_t kQuickPlan = 10'000;  // partitions; a few milliseconds
  return (plan_due_ || planning_) && !is_frozen() && !definition_.own_planner && entries_.size() <= kQuickPlan;
}

// The planner works on indexes: a *host* is a participant, and a *row* lists the hosts of one partition, the primary
// first. The planner also gets the present layout, so that it can move as few replicas as possible.
PlanJob Board::plan_job() {
  const auto replicas = static_cast<size_t>(definition_.replicas);
  const std::vector<Dimension>& dimensions = definition_.extensions.dimensions;
  PlanJob job{.input = {.replicas = replicas,
                        .has_primary = definition_.model.has_primary(),
                        .bounds = definition_.model.bounds(),
                        .tags = definition_.tags,
                        .dimensions = dimensions,
                        .tolerance_percent = definition_.extensions.tolerance_percent}};
  for (const auto& [id, member] : participants_.members()) {
    if (member->profile() == nullptr) continue;
    member->index = static_cast<HostIndex>(job.hosts.size());
    job.hosts.push_back(member);
    job.input.hosts.emplace_back(host_of(id, *member->profile())).gone = !member->counted;
    job.input.hosts.back().capacities = capacities_of(member->profile()->capacities, dimensions);
  }
  for (PartitionId partition = 0; partition < entries_.size(); ++partition) {
    const Entry& entry = entries_[partition];
    if (entry.preference.empty() || definition_.own_planner) {
      job.rows.push_back(partition);
      if (!dimensions.empty()) job.input.weights.push_back({partition, weights_of(entry.weights, dimensions)});
      continue;
    }
    // The planner does not see a partition with a preference, whose replicas still take room.
    for (const MemberRef& member : preferred(entry)) {
      uint32_t& capacity = job.input.hosts[member->index].capacity;
      if (capacity != Host::kUnlimited && capacity > 0) --capacity;
      add_amounts(job.input.hosts[member->index].reserved, weights_of(entry.weights, dimensions));
    }
  }
  // A row with free places also lists the replicas on hosts that are gone, so that a move can name its source.
  Layout& present = job.input.present = Layout(job.rows.size(), replicas);
  for (size_t row = 0; row < job.rows.size(); ++row) {
    // A partition with an undecided step is not examined, so its owners can still have an id that was replaced. That id
    // must not take a place beside its heir, because another owner would lose its place, and data would move.
    const auto add = [&](const MemberRef& listed) {
      const MemberRef member = heir_or_self(listed);
      if (member->profile() == nullptr || present.row(row).size() == replicas || present.contains(row, member->index))
        return;
      present.add(row, member->index);
    };
    const Entry& entry = entries_[job.rows[row]];
    // A partition without a replica starts again where its data is, so any other target would cost a copy.
    if (entry.loads.empty()) std::ranges::for_each(heirs_of_holders(entry), add);
    // A lost primary stays first, so that the planner prefers none of the other replicas.
    const bool is_vacant =
        !entry.owners.empty() && !entry.owners[0]->counted && std::ranges::none_of(entry.loads, &Entry::Load::primary);
    if (is_vacant && std::ssize(entry.next_owners) < definition_.replicas) add(entry.owners[0]);
    std::ranges::for_each(entry.next_owners, add);
    for (const Entry::Load& load : entry.loads) add(load.member);
  }
  return job;
}

void Board::begin_plan() {
  plan_due_ = false;
  planning_ = true;
  weights_calm_at_ = weights_overdue_at_ = Instant::never();
}

void Board::set_plan(const PlanJob& job, const Layout& layout) {
  planning_ = false;
  if (is_frozen()) return;
  planned_ = true;
  for (size_t row = 0; row < job.rows.size(); ++row) {
    Members& target = entries_[job.rows[row]].target;
    target.clear();
    for (const HostIndex host : layout.row(row)) {
      if (!job.input.hosts[host].gone) target.push_back(job.hosts[host]);
    }
  }
  for (Entry& entry : entries_) {
    if (!entry.preference.empty()) entry.target = preferred(entry);
  }
  mark_all_dirty();
}

}  // namespace witan::placement
