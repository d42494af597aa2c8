#include "placement/board.h"

#include <algorithm>
#include <tuple>

#include "base/check.h"

namespace witan::placement {
namespace {

bool has(const Members& members, const MemberRef& member) { return std::ranges::count(members, member) > 0; }

// A participant that stops before it has learned of its registration cannot delete the orders of that registration.
const ReplicaKeys* find_orphan(const Partition& partition) {
  const auto found = std::ranges::find_if(
      partition.replicas, [](const ReplicaKeys& each) { return !each.is_current() && each.report_modified == 0; });
  return found == partition.replicas.end() ? nullptr : &*found;
}

bool has_chore(const Board::Entry& entry) {
  return entry.next_owners != entry.owners || entry.owners_damaged || find_orphan(entry) != nullptr;
}

}  // namespace

Board::Board(Keys keys, Definition definition, Revision controller)
    : keys_(std::move(keys)), controller_(controller), definition_(std::move(definition)), roster_(keys_),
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
    case Kind::Drain: return roster_.apply(key, change);
    case Kind::Preference:
    case Kind::Owners:
    case Kind::Order:
    case Kind::Report:
    case Kind::Slot: break;
  }
  if (key.partition >= entries_.size()) return fail(Code::Invalid, "the placement has no such partition");
  Entry& entry = entries_[key.partition];
  if (key.kind == Kind::Owners) entry.step = 0;
  if (key.kind == Kind::Preference) plan_due_ = true;
  touch(key.partition);
  return entry.apply(key, change, definition_.model, roster_);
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
  if (!std::exchange(entries_[partition].dirty, true)) dirty_.push_back(partition);
}

void Board::touch_all() {
  for (PartitionId partition = 0; partition < entries_.size(); ++partition) touch(partition);
}

std::vector<client::Write> Board::review(Instant now) {
  const bool redefined = std::exchange(definition_changed_, false);
  if (!redefined && now < roster_.next_due()) return {};
  Roster::Review review = roster_.review(definition_, now);
  if (is_frozen()) planned_ = false;
  if (redefined || review.hosts_changed) plan_due_ = true;
  if (redefined || review.hosts_changed || review.fitness_changed) touch_all();
  for (const auto& [id, member] : roster_.members()) relist(*member);
  return std::move(review.writes);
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
  return dirty_.empty() && urgent_.empty() && pending_ == 0 && waiting_ == 0 &&
         (is_frozen() || !(plan_due_ || planning_));
}

// ---- Examination of a partition -----------------------------------------------------------------

Board::Scene Board::scene_of(const Entry& entry) const {
  const Members& target = target_of(entry);
  Scene scene{.situation = {.taken = entry.taken_slots(definition_.model),
                            .targets = target.size(),
                            .planning = !is_frozen() && (plan_due_ || planning_)}};
  const bool is_final = !is_frozen() && !scene.situation.planning && std::ranges::all_of(target, &Member::is_usable);
  const auto add = [&](const MemberRef& member) {
    if (has(scene.members, member)) return;
    Candidate& candidate = scene.situation.candidates.emplace_back(entry.candidate(*member, definition_.model));
    if (const auto found = std::ranges::find(target, member); found != target.end()) {
      candidate.position = static_cast<size_t>(found - target.begin());
    }
    // Other replicas stay if the planner has found no place for their successors.
    candidate.yields =
        is_final && !target.empty() && !candidate.position && member->is_usable() && member->profile()->capacity > 0;
    scene.members.push_back(member);
  };
  for (const MemberRef& member : target) {
    if (member->is_usable()) add(member);
  }
  for (const ReplicaKeys& replica : entry.replicas) {
    if (replica.is_current()) add(replica.member);
  }
  // Without a target that is away, the planner has found no room, and a search for a stand-in would find none either.
  if (is_frozen() || scene.situation.planning || is_final) return scene;
  // With several replicas the data is in the replicas, so an empty stand-in must not become the primary before the end
  // of the delay.
  if (definition_.replicas > 1 && scene.members.empty()) return scene;
  for (size_t missing = shortage(definition_, scene.situation); missing > 0; --missing) {
    if (const MemberRef stand_in = find_stand_in(entry, scene)) add(stand_in);
  }
  return scene;
}

// The next one of the preference, or else the participant with the fewest replicas, in another zone if possible.
MemberRef Board::find_stand_in(const Entry& entry, const Scene& scene) const {
  const auto is_spare = [&](const MemberRef& member) { return member->is_usable() && !has(scene.members, member); };
  if (!entry.preference.empty()) {
    const auto found = std::ranges::find_if(entry.preference, is_spare);
    return found == entry.preference.end() ? nullptr : *found;
  }
  if (definition_.own_planner) return nullptr;
  MemberRef best;
  std::pair<bool, double> best_rank;
  for (const auto& [id, member] : roster_.members()) {
    if (!is_spare(member)) continue;
    const Profile& profile = *member->profile();
    const auto has_tag = [&](const std::string& tag) { return std::ranges::count(profile.tags, tag) > 0; };
    const bool is_full = profile.capacity > 0 && std::cmp_greater_equal(member->replicas, profile.capacity);
    if (is_full || !std::ranges::all_of(definition_.tags, has_tag)) continue;
    const auto in_zone = [&](const MemberRef& other) {
      return other->is_usable() && other->profile()->zone == profile.zone;
    };
    const std::pair rank(!profile.zone.empty() && std::ranges::any_of(scene.members, in_zone),
                         static_cast<double>(member->replicas) / static_cast<double>(profile.weight));
    if (best == nullptr || rank < best_rank) std::tie(best, best_rank) = std::tie(member, rank);
  }
  return best;
}

// A target becomes an owner with its first order, and then displaces an owner that is no target.
Members Board::owners_after(const Entry& entry, const Scene& scene) const {
  const Members& target = target_of(entry);
  Members holders;
  MemberRef primary;
  for (size_t i = 0; i < scene.members.size(); ++i) {
    const StateId heading = scene.situation.candidates[i].heading();
    if (heading != definition_.model.initial()) holders.push_back(scene.members[i]);
    if (heading == 0 && definition_.model.has_primary()) primary = scene.members[i];
  }
  Members owners;
  const auto add = [&](const MemberRef& member) {
    const bool has_place = std::ssize(owners) < definition_.replicas && !has(owners, member);
    if (has_place && (member->counted || (is_frozen() && member->profile() != nullptr))) owners.push_back(member);
  };
  for (const MemberRef& member : target) {
    if (has(holders, member) || has(entry.owners, member)) add(member);
  }
  std::ranges::for_each(entry.owners, add);
  std::ranges::for_each(holders, add);
  if (const auto found = std::ranges::find(owners, primary);
      found != owners.end() && (target.empty() || !has(owners, target[0]))) {
    std::rotate(owners.begin(), found, found + 1);
  }
  return owners;
}

void Board::examine(PartitionId partition) {
  Entry& entry = entries_[partition];
  if (entry.step != 0) return;
  const Scene scene = scene_of(entry);
  account(partition, scene, decide(definition_, scene.situation));
  if (has_chore(entry)) chores_.insert(partition);
}

// Replaces the partition's share in the counters and queues.
void Board::account(PartitionId partition, const Scene& scene, const std::vector<Directive>& wanted) {
  Entry& entry = entries_[partition];
  urgent_.erase(partition);
  chores_.erase(partition);
  const auto weigh = [this](const Entry::Load& load, size_t one) {
    load.member->replicas += one;
    if (load.primary) load.member->primaries += one;
    if (!load.pending) return;
    load.member->pending += one;
    pending_ += one;
    relist(*load.member);
  };
  for (const Entry::Load& load : entry.loads) weigh(load, static_cast<size_t>(-1));
  entry.loads.clear();
  for (size_t i = 0; i < scene.members.size(); ++i) {
    const Candidate& each = scene.situation.candidates[i];
    if (!each.ordered && !each.pending) continue;
    const bool primary = each.heading() == 0 && definition_.model.has_primary();
    weigh(entry.loads.emplace_back(scene.members[i], primary, each.pending), 1);
  }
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
    const bool has_head = !heads_.empty() && std::cmp_less(pending_, definition_.total_throttle);
    if (urgent_.empty() && (!dirty_.empty() || (!has_head && chores_.empty()))) break;
    const PartitionId next = !urgent_.empty() ? *urgent_.begin() : has_head ? heads_.begin()->second : *chores_.begin();
    if (std::optional<Step> step = step_of(next)) steps.push_back(*std::move(step));
  }
  return steps;
}

// The counters are right only when all partitions are examined.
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
  const std::vector<Directive> wanted = decide(definition_, scene.situation);
  Step step{.partition = partition, .number = last_step_ + 1};
  step.write.require(keys_.owners(partition), client::Condition::Kind::ModifiedAt, entry.owners_modified);
  size_t pending = pending_;
  bool takes_away = false;
  for (const Directive& order : wanted) {
    const Member& member = *scene.members[order.candidate];
    const bool fits = std::cmp_less(pending, definition_.total_throttle) && has_room(member, order.urgency);
    if ((order.urgency != Urgency::Immediate && !fits) || step.write.changes.size() == kMaxReplicas) continue;
    add_order(step.write, partition, member, order);
    Candidate& candidate = scene.situation.candidates[order.candidate];
    takes_away = takes_away || order.state > candidate.state || candidate.stuck;
    candidate.ordered = order.state;
    candidate.pending = true;
    ++pending;
  }
  // The replicas that make a replica dispensable must still be as this board knows them.
  for (size_t i = 0; takes_away && i < std::min(scene.members.size(), 2 * kMaxReplicas); ++i) {
    const Member& member = *scene.members[i];
    if (const ReplicaKeys* replica = entry.replica_of(member)) {
      step.write.require(keys_.report({member.id, member.incarnation()}, partition),
                         client::Condition::Kind::ModifiedAt, replica->report_modified);
    }
  }
  if (step.write.changes.empty()) {
    account(partition, scene, wanted);
    if (!has_chore(entry)) return {};
  }
  if (const ReplicaKeys* orphan = find_orphan(entry)) {
    step.write.erase(keys_.order({orphan->member->id, orphan->incarnation}, partition));
  }
  account(partition, scene, {});
  IdList owners{.ids = {}, .controller = controller_};
  for (const MemberRef& member : entry.next_owners) owners.ids.push_back(member->id);
  step.write.put(keys_.owners(partition), encode(owners));
  entry.step = ++last_step_;
  return step;
}

// The conditions ensure that a participant gets no replica after it was drained or has begun to leave.
void Board::add_order(client::Write& write, PartitionId partition, const Member& member, const Directive& order) const {
  using enum client::Condition::Kind;
  const ReplicaKeys* replica = entries_[partition].replica_of(member);
  const std::string key = keys_.order({member.id, member.incarnation()}, partition);
  write.require(key, ModifiedAt, replica != nullptr ? replica->order_modified : 0)
      .require(member.live()->key, ModifiedAt, member.live()->modified)
      .require(keys_.drain(member.id), ModifiedAt, member.drain_modified)
      .put(key, encode(Order{definition_.model.name(order.state), order.slot, order.reason}), member.live()->lease);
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
  PlanJob job{.input = {.replicas = replicas,
                        .has_primary = definition_.model.has_primary(),
                        .bounds = definition_.model.bounds(),
                        .tags = definition_.tags}};
  for (const auto& [id, member] : roster_.members()) {
    if (member->profile() == nullptr) continue;
    member->index = static_cast<HostIndex>(job.hosts.size());
    job.hosts.push_back(member);
    job.input.hosts.emplace_back(host_of(id, *member->profile())).gone = !member->counted;
  }
  for (PartitionId partition = 0; partition < entries_.size(); ++partition) {
    const Entry& entry = entries_[partition];
    if (entry.preference.empty() || definition_.own_planner) {
      job.rows.push_back(partition);
      continue;
    }
    for (const MemberRef& member : preferred(entry)) {
      uint32_t& capacity = job.input.hosts[member->index].capacity;
      if (capacity != Host::kUnlimited && capacity > 0) --capacity;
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
