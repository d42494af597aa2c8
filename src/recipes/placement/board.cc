#include "recipes/placement/board.h"

#include <algorithm>

#include "foundation/base/check.h"
#include "recipes/placement/inquiry_writes.h"

namespace witan::placement {
namespace {

// The pause before a replica that is no holder copies again, so that a copy that always fails makes no busy loop.
constexpr Duration kRepeatCopyAfter = seconds(1);
// Many weights arrive in several transactions, and a plan for a part of them would make needless moves.
constexpr Duration kCalmWeights = seconds(1);
constexpr Duration kLongestWeightsDelay = seconds(10);  // for weights that change all the time

bool has(const Members& members, const MemberRef& member) { return std::ranges::count(members, member) > 0; }

// A participant that stops before it has learned of its registration cannot delete the orders of that registration.
const ReplicaKeys* find_orphan(const Partition& partition) {
  const auto found = std::ranges::find_if(
      partition.replicas, [](const ReplicaKeys& each) { return !each.is_current() && each.report_modified == 0; });
  return found == partition.replicas.end() ? nullptr : &*found;
}

// A partition without a first step needs no record.
bool are_holders_due(const Partition& partition, const std::optional<Holders>& holders) {
  if (!holders) return false;
  if (partition.holders_damaged) return true;
  if (!partition.holders) return holders->epoch != 0 || !holders->current.empty();
  return holders != partition.holders || !partition.tracks_holders;
}

bool has_chore(const Board::Entry& entry) {
  return entry.next_owners != entry.owners || entry.owners_damaged || entry.holders_due ||
         find_orphan(entry) != nullptr;
}

// Converts a directive to the record of an order. `replica` has the last order, and may be null.
Order order_of(const Directive& directive, const Scene& scene, const ReplicaKeys* replica, const Model& model) {
  Order order{model.name(directive.state), directive.slot, directive.reason};
  if (directive.retire) order.retire = scene.holders->current.at(*directive.retire).id;
  const Candidate& candidate = scene.situation.candidates[directive.candidate];
  if (candidate.holder || directive.state >= candidate.state) return order;
  if (scene.situation.may_begin_epoch) {
    order.epoch = scene.holders->next_epoch();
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
  if (key.kind == Kind::Owners) entry.step = 0;
  if (key.kind == Kind::Preference) plan_due_ = true;
  if (key.kind == Kind::Weights) weights_changed_ = true;
  touch(key.partition);
  return entry.apply(key, change, definition_.model, participants_);
}

Result<> Board::apply_definition(const client::Event& change) {
  definition_modified_ = change.type == client::EventType::Delete ? 0 : change.kv.mod_revision;
  Definition next = TRY(decode<Definition>(change.kv.value));
  if (!next.continues(definition_)) return fail(Code::Invalid, "the partitions and the model cannot change");
  definition_ = std::move(next);
  definition_changed_ = true;
  return {};
}

void Board::touch(PartitionId partition) {
  if (!entries_[partition].dirty) dirty_.push_back(partition);
  entries_[partition].dirty = true;
}

void Board::touch_all() {
  for (PartitionId partition = 0; partition < entries_.size(); ++partition) touch(partition);
}

void Board::review_weights() {
  if (weights_changed_) {
    weights_changed_ = false;
    weights_calm_at_ = now_ + kCalmWeights;
    weights_overdue_at_ = std::min(weights_overdue_at_, now_ + kLongestWeightsDelay);
  }
  if (now_ < std::min(weights_calm_at_, weights_overdue_at_)) return;
  weights_calm_at_ = weights_overdue_at_ = Instant::never();
  plan_due_ = true;
}

std::vector<client::Write> Board::review(Instant now) {
  now_ = now;
  review_weights();
  while (!pauses_.empty() && pauses_.begin()->first <= now) {
    touch(pauses_.begin()->second);
    pauses_.erase(pauses_.begin());
  }
  const bool redefined = std::exchange(definition_changed_, false);
  if (!redefined && now < participants_.next_due()) return {};
  ParticipantTable::Review review = participants_.review(definition_, now);
  if (is_frozen()) planned_ = false;
  if (redefined || review.hosts_changed) plan_due_ = true;
  if (redefined || review.hosts_changed || review.fitness_changed) touch_all();
  for (const auto& [id, member] : participants_.members()) relist(*member);
  return std::move(review.writes);
}

Instant Board::next_due() const {
  const Instant pause = pauses_.empty() ? Instant::never() : pauses_.begin()->first;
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
  touch(partition);
}

bool Board::is_idle() const {
  return dirty_.empty() && urgent_.empty() && pauses_.empty() && pending_ == 0 && waiting_ == 0 &&
         (is_frozen() || !(plan_due_ || planning_));
}

// ---- Examination of a partition -----------------------------------------------------------------

Scene Board::scene_of(const Entry& entry) const {
  TargetState state = plan_due_ || planning_ ? TargetState::Planning : TargetState::Planned;
  if (is_frozen()) state = TargetState::Frozen;
  const bool timed_out = entry.skips_at && now_ >= *entry.skips_at;
  return make_scene({entry, target_of(entry), participants_, definition_, timed_out}, state);
}

void Board::follow_heirs(Entry& entry) const {
  const auto replace = [this](Members& members) {
    bool replaced = false;
    for (MemberRef& member : members) {
      const MemberRef heir = member->heir.empty() ? nullptr : participants_.find(member->heir);
      if (heir == nullptr || !heir->counted || has(members, heir)) continue;
      member = heir;
      replaced = true;
    }
    return replaced;
  };
  replace(entry.target);
  const bool has_new_owner = replace(entry.owners);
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

void Board::time_wait(PartitionId partition, const Comparison& comparison) {
  Entry& entry = entries_[partition];
  if (entry.skips_at) pauses_.erase({*entry.skips_at, partition});
  // A further holder that returns interrupts the wait only for its answer.
  if (!comparison.may_time_out && comparison.state != Comparison::State::Asking) entry.waits_since.reset();
  if (comparison.may_time_out && !entry.waits_since) entry.waits_since = now_;
  const milliseconds timeout = definition_.extensions.holder_timeout;
  const bool was_over = entry.skips_at && now_ >= *entry.skips_at;
  entry.skips_at.reset();
  if (!entry.waits_since || timeout == milliseconds::zero()) return;
  entry.skips_at = *entry.waits_since + timeout;
  if (!was_over || now_ < *entry.skips_at) pauses_.emplace(*entry.skips_at, partition);
}

std::vector<Directive> Board::due_orders(PartitionId partition, const Scene& scene) {
  std::optional<Instant>& repeats_at = entries_[partition].repeats_at;
  std::vector<Directive> orders = decide(definition_, scene.situation);
  if (std::ranges::none_of(orders, &Directive::repeats_copy)) {
    if (repeats_at) pauses_.erase({*repeats_at, partition});
    repeats_at.reset();
    return orders;
  }
  if (!repeats_at) {
    repeats_at = now_ + kRepeatCopyAfter;
    pauses_.emplace(*repeats_at, partition);
  }
  if (now_ < *repeats_at) std::erase_if(orders, [](const Directive& order) { return order.repeats_copy; });
  return orders;
}

// A target becomes an owner with its first order, and then displaces an owner that is no target.
Members Board::owners_after(const Entry& entry, const Scene& scene) const {
  const Members& target = target_of(entry);
  Members occupied;
  MemberRef primary;
  for (size_t i = 0; i < scene.members.size(); ++i) {
    const StateId heading = scene.situation.candidates[i].heading();
    if (heading != definition_.model.initial()) occupied.push_back(scene.members[i]);
    if (heading == 0 && definition_.model.has_primary()) primary = scene.members[i];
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
  const Scene scene = scene_of(entry);
  account(partition, scene, due_orders(partition, scene));
  time_wait(partition, scene.comparison);
  client::Write inquiries;
  add_inquiry_writes(inquiries, keys_, partition, entry, scene.comparison);
  if (!inquiries.changes.empty()) urgent_.insert(partition);
  if (has_chore(entry)) chores_.insert(partition);
}

void Board::count_loads(Entry& entry, const Scene& scene) {
  for (const auto& [member, primary, pending] : entry.loads) {
    CHECK(member->replicas > 0, "a replica was not counted");
    --member->replicas;
    subtract_amounts(member->used, entry.counted_weights);
    if (primary) --member->primaries;
    if (!pending) continue;
    --member->pending;
    --pending_;
    relist(*member);
  }
  entry.loads.clear();
  entry.counted_weights = weights_of(entry.weights, definition_.extensions.dimensions);
  for (size_t i = 0; i < scene.members.size(); ++i) {
    const Candidate& each = scene.situation.candidates[i];
    if (!each.ordered && !each.pending) continue;
    const bool primary = each.heading() == 0 && definition_.model.has_primary();
    Member& member = *entry.loads.emplace_back(scene.members[i], primary, each.pending).member;
    ++member.replicas;
    add_amounts(member.used, entry.counted_weights);
    if (primary) ++member.primaries;
    if (!each.pending) continue;
    ++member.pending;
    ++pending_;
    relist(member);
  }
}

void Board::account(PartitionId partition, const Scene& scene, const std::vector<Directive>& wanted) {
  Entry& entry = entries_[partition];
  urgent_.erase(partition);
  chores_.erase(partition);
  count_loads(entry, scene);
  for (const auto& [member, urgency] : std::exchange(entry.wants, {})) {
    waiting_ -= member->waiting.erase({urgency, partition});
    relist(*member);
  }
  for (const Directive& order : wanted) {
    if (order.urgency == Urgency::Immediate) {
      urgent_.insert(partition);
      continue;
    }
    const MemberRef& member = entry.wants.emplace_back(scene.members[order.candidate], order.urgency).first;
    member->waiting.emplace(order.urgency, partition);
    ++waiting_;
    relist(*member);
  }
  entry.next_owners = owners_after(entry, scene);
  entry.holders_due = are_holders_due(entry, scene.holders);
}

void Board::relist(Member& member) {
  const bool is_next = !member.waiting.empty() && std::cmp_less(member.pending, definition_.throttle);
  const std::optional<Want> head = is_next ? std::optional(*member.waiting.begin()) : std::nullopt;
  if (head == member.head) return;
  if (member.head) heads_.erase(heads_.find(*member.head));
  member.head = head;
  if (head) heads_.insert(*head);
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
  if (!heads_.empty() && std::cmp_less(pending_, definition_.total_throttle)) return heads_.begin()->second;
  if (!chores_.empty()) return *chores_.begin();
  return {};
}

bool Board::has_room(const Member& member, Urgency urgency) const {
  const bool is_most_urgent = (heads_.empty() || urgency <= heads_.begin()->first) &&
                              (member.waiting.empty() || urgency <= member.waiting.begin()->first);
  return dirty_.empty() && is_most_urgent && std::cmp_less(member.pending, definition_.throttle);
}

// Decides again, because the choice of a stand-in depends on the steps of other partitions.
std::optional<Step> Board::step_of(PartitionId partition) {
  Entry& entry = entries_[partition];
  CHECK(entry.step == 0, "a partition with an undecided step is queued");
  Scene scene = scene_of(entry);
  const std::vector<Directive> wanted = due_orders(partition, scene);
  Step step{.partition = partition, .number = last_step_ + 1};
  step.write.require(keys_.owners(partition), client::Condition::Kind::ModifiedAt, entry.owners_modified);
  step.write.require(keys_.holders(partition), client::Condition::Kind::ModifiedAt, entry.holders_modified);
  add_orders(step.write, partition, scene, wanted);
  add_inquiry_writes(step.write, keys_, partition, entry, scene.comparison);
  if (step.write.changes.empty()) {
    account(partition, scene, wanted);
    if (!has_chore(entry)) return {};
  }
  if (const ReplicaKeys* orphan = find_orphan(entry)) {
    step.write.erase(keys_.order({orphan->member->id, orphan->incarnation}, partition));
  }
  // The orders count for the throttles from now on. The partition leaves the queues until the step is decided.
  account(partition, scene, {});
  add_records(step.write, partition, scene);
  entry.step = ++last_step_;
  return step;
}

void Board::add_orders(client::Write& write, PartitionId partition, Scene& scene,
                       const std::vector<Directive>& wanted) const {
  size_t pending = pending_;
  bool takes_away = false;
  for (const Directive& order : wanted) {
    const Member& member = *scene.members[order.candidate];
    const bool fits = std::cmp_less(pending, definition_.total_throttle) && has_room(member, order.urgency);
    if ((order.urgency != Urgency::Immediate && !fits) || write.changes.size() == kMaxReplicas) continue;
    add_order(write, partition, scene, order);
    // The holder leaves the set together with the order to delete its data. A strict primary has retired the holder.
    if (order.reason == Reason::Dropped && scene.situation.candidates[order.candidate].holder) {
      CHECK(!definition_.is_strict(), "a holder of a strict placement is dropped");
      scene.holders->retire(member.id);
    }
    Candidate& candidate = scene.situation.candidates[order.candidate];
    takes_away = takes_away || order.state > candidate.state || candidate.stuck || order.retire;
    candidate.ordered = order.state;
    candidate.pending = true;
    ++pending;
  }
  if (!takes_away) return;
  // The replicas that make a replica dispensable must still be as this board knows them.
  for (size_t i = 0; i < std::min(scene.members.size(), 2 * kMaxReplicas); ++i) {
    const Member& member = *scene.members[i];
    if (const ReplicaKeys* replica = entries_[partition].replica_of(member)) {
      write.require(keys_.report({member.id, member.incarnation()}, partition), client::Condition::Kind::ModifiedAt,
                    replica->report_modified);
    }
  }
}

void Board::add_records(client::Write& write, PartitionId partition, const Scene& scene) const {
  const Entry& entry = entries_[partition];
  if (scene.holders && (scene.holders != entry.holders || entry.holders_damaged)) {
    write.put(keys_.holders(partition), encode(*scene.holders));
  }
  IdList owners{.ids = {}, .controller = controller_, .tracks_holders = true};
  for (const MemberRef& member : entry.next_owners) owners.ids.push_back(member->id);
  write.put(keys_.owners(partition), encode(owners));
}

// The conditions ensure that a participant gets no replica after it was drained or has begun to leave.
void Board::add_order(client::Write& write, PartitionId partition, const Scene& scene, const Directive& order) const {
  using enum client::Condition::Kind;
  const Member& member = *scene.members[order.candidate];
  const ReplicaKeys* replica = entries_[partition].replica_of(member);
  const std::string key = keys_.order({member.id, member.incarnation()}, partition);
  write.require(key, ModifiedAt, replica != nullptr ? replica->order_modified : 0)
      .require(member.live()->key, ModifiedAt, member.live()->modified)
      .require(keys_.drain(member.id), ModifiedAt, member.drain_modified)
      .put(key, encode(order_of(order, scene, replica, definition_.model)), member.live()->lease);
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
  // A short row also has the replicas on hosts that are gone, so that a move can name its source.
  Layout& present = job.input.present = Layout(job.rows.size(), replicas);
  for (size_t row = 0; row < job.rows.size(); ++row) {
    const auto add = [&](const MemberRef& member) {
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
  touch_all();
}

}  // namespace witan::placement
