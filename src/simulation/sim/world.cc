#include "simulation/sim/world.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "simulation/sim/access/clients.h"
#include "simulation/sim/access/short_tokens.h"
#include "simulation/sim/changes/hosts.h"
#include "simulation/sim/nemesis.h"
#include "simulation/sim/operator.h"
#include "simulation/sim/spare_keeper.h"
#include "simulation/sim/zookeeper_client.h"
#include "simulation/verify/wing_gong.h"

namespace witan::sim {
namespace {

constexpr Duration kStartPatience = seconds(60);
constexpr Duration kAfterHealing = seconds(3);   // clients continue without faults for this time
constexpr Duration kRestPatience = seconds(60);  // for repairs after the faults
constexpr Duration kAfterRecovery = seconds(5);
constexpr Duration kGoodbye = seconds(4);
constexpr MachineId kStrangers = 999;

}  // namespace

World::World(Plan plan)
    : plan_(std::move(plan)), rng_(plan_.seed), scheduler_(rng_.fork("scheduler"), plan_.random_order),
      network_(scheduler_, rng_.fork("network"), plan_.network), journal_(scheduler_),
      observer_(scheduler_, *this, rng_.fork("observer")) {
  strangers_ = std::make_unique<Strangers>(*this, context(kStrangers), kStrangers, rng_.fork("strangers"));
  for (size_t i = 0; i < plan_.members; ++i) should_run_.insert(++last_machine_);
  for (const MachineId machine : should_run_) {
    members_[machine] = std::make_unique<Member>(context(machine), machine, member_options(machine),
                                                 observer_.at(machine), rng_.fork(fmt::format("member {}", machine)));
  }
}

// Clients are destroyed before the members, and both before the objects that they refer to.
World::~World() {
  workloads_.clear();
  setup_channel_.reset();
  strangers_.reset();
  nemesis_.reset();
  operator_.reset();
  members_.clear();
}

Context World::context(MachineId machine) {
  return Context{.scheduler = scheduler_, .network = network_, .plan = plan_, .log = journal_.of(machine)};
}

// ---- Members ------------------------------------------------------------------------------------

node::Options World::member_options(MachineId machine) const {
  node::Options out = node_options(plan_.settings, machine, members());
  out.join_existing = machine > plan_.members;
  if (plan_.replace_after == Duration::zero()) return out;
  out.adds_itself = out.join_existing;
  out.wishes = {.vote = out.join_existing ? node::MemberWishes::Vote::AsSpare : node::MemberWishes::Vote::ByOperator,
                .replace_after_ms = static_cast<uint32_t>(plan_.replace_after / milliseconds(1)),
                .zone = fmt::format("z{}", machine % 3),
                .leader_priority = machine == 2 ? 1U : 0U};
  return out;
}

std::vector<MachineId> World::members() const { return {should_run_.begin(), should_run_.end()}; }

std::vector<MachineId> World::machines() const {
  std::vector<MachineId> out;
  for (const auto& [machine, member] : members_) out.push_back(machine);
  return out;
}

const Disk* World::disk_of(MachineId machine) const {
  const auto found = members_.find(machine);
  return found == members_.end() ? nullptr : &found->second->disk();
}

MachineId World::machine_of(uint64_t member_id) const {
  for (const auto& [machine, member] : members_) {
    if (member->id() == member_id) return machine;
  }
  return 0;
}

MachineId World::add_machine() {
  const MachineId machine = ++last_machine_;
  should_run_.insert(machine);
  members_[machine] = std::make_unique<Member>(context(machine), machine, member_options(machine),
                                               observer_.at(machine), rng_.fork(fmt::format("member {}", machine)));
  return machine;
}

void World::stop_for_good(MachineId machine) {
  should_run_.erase(machine);
  member(machine).kill();
  network_.power_on(machine);  // the machine is up without a process, so it resets former connections
  update_endpoints();
}

void World::leave_running(MachineId machine) {
  if (!member(machine).running()) return stop_for_good(machine);
  should_run_.erase(machine);
  left_running_.insert(machine);
  update_endpoints();
}

void World::replace(MachineId machine) { member(machine).replace(member_options(machine).initial_cluster); }

// ---- Clients ------------------------------------------------------------------------------------

std::vector<env::Address> World::endpoints() const {
  std::vector<env::Address> out;
  for (const MachineId machine : should_run_) out.push_back(members_.at(machine)->client_address());
  return out;
}

void World::update_endpoints() {
  std::vector<const Member*> all;
  for (const MachineId machine : should_run_) all.push_back(members_.at(machine).get());
  for (const auto& workload : workloads_) workload->set_members(all);
}

std::unique_ptr<Channel> World::make_channel() {
  const MachineId machine = ++last_client_;
  auto channel = std::make_unique<Channel>(context(machine), machine, rng_.fork(fmt::format("client {}", machine)));
  channel->set_endpoints(endpoints());
  if (!history_.root_token.empty()) channel->set_common_headers({{"token", history_.root_token}});
  return channel;
}

std::unique_ptr<ZookeeperClient> World::make_zookeeper_client(Channel& channel, std::string name) {
  const MachineId machine = ++last_client_;
  return std::make_unique<ZookeeperClient>(context(machine), machine, channel.loop(), history_, std::move(name),
                                           rng_.fork(fmt::format("client {}", machine)));
}

void World::make_workloads() {
  const auto make = [&](size_t count, auto maker) {
    for (size_t i = 0; i < count; ++i) {
      const MachineId machine = ++last_client_;
      const int number = static_cast<int>(machine % 1000);
      workloads_.push_back(
          maker(context(machine), machine, number, history_, rng_.fork(fmt::format("workload {}", machine))));
    }
  };
  make(plan_.clients.kv, make_kv_client);
  make(plan_.clients.watchers, make_watcher);
  make(plan_.clients.lease, make_lease_client);
  make(plan_.clients.lock, make_lock_client);
  make(plan_.clients.election, make_candidate);
  make(plan_.clients.znode, make_znode_client);
  make(plan_.clients.znode_lock, make_znode_lock_client);
  make(plan_.clients.deaf, make_deaf_client);
  make(plan_.clients.library, make_library_client);
  constexpr std::array kRecipeMakers = {make_messaging_client, make_task_client,   make_configuration_client,
                                        make_placement_client, make_mirror_client, changes::make_process};
  make(plan_.clients.with_recipe, kRecipeMakers[static_cast<size_t>(plan_.clients.recipe)]);
  make(plan_.clients.consul_writers, make_consul_writer);
  make(plan_.clients.consul_readers, make_consul_reader);
  make(plan_.clients.consul_lockers, make_consul_locker);
  make(plan_.clients.guests, make_guest);
  make(plan_.clients.guests / 3, make_zookeeper_guest);
  make(plan_.clients.guests > 0 ? 1 : 0, make_administrator);
  make(plan_.settings.memory_quota > 0 ? 1 : 0, make_quota_filler);
  make(plan_.clients.greedy, make_greedy_client);
  make(plan_.logins && plan_.logins->enabled_after > Duration::zero() ? 1 : 0, make_access_enabler);
  update_endpoints();
}

// The limit contains the budget for answers, one answer that is larger than expected, the events that a watch may hold,
// and the socket's buffer (core P5).
void World::check_backlogs() {
  constexpr size_t kMost = size_t{10} << 20;
  for (const MachineId machine : members()) {
    const size_t bytes = member(machine).largest_backlog();
    most_backlog_ = std::max(most_backlog_, bytes);
    if (bytes <= kMost || findings_.full()) continue;
    findings_.add("bounds", fmt::format("m{} keeps {} bytes for one connection", machine, bytes));
  }
}

// ---- Phases -------------------------------------------------------------------------------------

void World::start() {
  for (const MachineId machine : members()) member(machine).start();
  const bool up = run_until(
      [&] { return std::ranges::all_of(members(), [&](MachineId machine) { return member(machine).serving(); }); },
      kStartPatience);
  CHECK(up, "seed {}: a new cluster does not serve clients within {} s", plan_.seed,
        kStartPatience.count() / 1'000'000'000);
}

Verdict World::run() {
  Verdict verdict;
  start();
  if (plan_.clients.guests > 0) {
    setup_channel_ = make_channel();
    history_.root_token = set_up_access(*this, *setup_channel_);
  } else if (plan_.logins) {
    setup_channel_ = make_channel();
    set_up_logins(*this, *setup_channel_);
  }
  make_workloads();
  for (const auto& workload : workloads_) workload->start();
  operator_ = std::make_unique<Operator>(*this, rng_.fork("operator"));
  nemesis_ = std::make_unique<Nemesis>(*this, *operator_, rng_.fork("nemesis"));
  nemesis_->start();
  if (plan_.replace_after > Duration::zero()) spare_keeper_ = std::make_unique<SpareKeeper>(*this, rng_.fork("spares"));
  run_for(plan_.fault_period);
  nemesis_->stop();
  heal();
  spare_keeper_ ? spare_keeper_->end_faults() : operator_->repair_members();
  // The operator may have to start an added member first, because the cluster may have no quorum without it.
  for (const Instant end = scheduler_.now() + kRestPatience; operator_->busy() && scheduler_.now() < end;) {
    start_stopped_members();
    run_for(milliseconds(250));
  }
  end_of_faults_ = scheduler_.now();
  run_for(kAfterHealing);
  if (plan_.settings.consul) run_recovered();
  for (const auto& workload : workloads_) workload->stop();
  if (auto violation = wait_for_rest(plan_.rest_patience)) verdict.violations.push_back(std::move(*violation));
  for (const auto& workload : workloads_) workload->finish();
  observer_.examine_disks();
  const auto add = [&](std::vector<verify::Violation> more) {
    for (verify::Violation& violation : more) verdict.violations.push_back(std::move(violation));
  };
  if (verdict.violations.empty()) add(disconnect_clients());
  add(run_checkers());
  count_everything();
  verdict.counts = counts_;
  verdict.virtual_time = scheduler_.now() - Instant{1'000'000'000};
  verdict.events = scheduler_.events();
  verdict.hash = scheduler_.hash();
  return verdict;
}

// Waits until all members apply new entries, and lets the clients continue. The checkers apply time limits to this
// phase.
void World::run_recovered() {
  const uint64_t highest = observer_.ledger().highest().index;
  const auto current = [&](MachineId machine) {
    return member(machine).refuses_to_start() || observer_.applied_by(machine) > highest;
  };
  for (const Instant end = scheduler_.now() + kRestPatience; !std::ranges::all_of(should_run_, current);) {
    if (scheduler_.now() >= end) return findings_.add("healing", "a member applies no new entries after the faults");
    start_stopped_members();
    run_for(milliseconds(250));
  }
  recovered_ = scheduler_.now();
  run_for(kAfterRecovery);
}

void World::heal() {
  journal_.note("all faults end");
  end_of_faults_ = scheduler_.now();
  network_.unblock_all();
  network_.set_slowness(1);
  network_.end_stalls();
  std::vector<MachineId> all = members();
  all.insert(all.end(), left_running_.begin(), left_running_.end());
  for (const MachineId machine : all) {
    Member& one = member(machine);
    one.disk().set_full(false);
    one.disk().keep_power();
    one.pace().set_slowness(1);
    one.pace().stall_until(Instant{0});
    one.end_pause();
  }
  for (const auto& workload : workloads_) {
    workload->end_pause();
    workload->set_skew(Duration::zero());
  }
  start_stopped_members();
}

// Starts all stopped members, as a supervisor does. Members that refuse to run because of damaged data stay stopped.
void World::start_stopped_members() {
  for (const MachineId machine : members()) {
    Member& one = member(machine);
    if (!one.running() && !one.refuses_to_start()) one.start();
  }
}

// ---- Rest ---------------------------------------------------------------------------------------

// True if the member's configuration contains a member that should run, because such a member reports the removal.
bool World::can_learn_removal(MachineId machine) const {
  const raft::Configuration* known = observer_.in_force(machine);
  return known != nullptr && std::ranges::any_of(known->members, [&](const raft::Member& other) {
           return should_run_.contains(machine_of(other.id.value));
         });
}

std::string World::member_missing_for_rest() {
  for (const MachineId machine : left_running_) {
    if (member(machine).running() && can_learn_removal(machine)) {
      return fmt::format("m{} was removed but still runs", machine);
    }
  }
  const uint64_t highest = observer_.ledger().highest().index;
  for (const MachineId machine : members()) {
    Member& one = member(machine);
    if (one.refuses_to_start()) continue;
    if (!one.serving()) {
      const std::string why = one.last_error() ? one.last_error()->message : "no reason given";
      return fmt::format("m{} does not serve clients ({})", machine, one.running() ? "the process runs" : why);
    }
    if (observer_.applied_by(machine) != highest) {
      return fmt::format("m{} has applied {} of {} entries", machine, observer_.applied_by(machine), highest);
    }
    if (one.pending() > 0) return fmt::format("m{} has {} unanswered requests of clients", machine, one.pending());
  }
  return "";
}

// The servers choose the ids of these leases, and a program does not know a lease whose grant was not answered.
std::string World::lease_of_program() const {
  const auto exists = [this](int64_t lease) { return !observer_.lease_ends().contains(lease); };
  const auto found = std::ranges::find_if(observer_.leases_ever(), exists);
  return found == observer_.leases_ever().end() ? "" : fmt::format("lease {} has not ended", *found);
}

std::string World::missing_for_rest() {
  start_stopped_members();
  std::string missing = member_missing_for_rest();
  if (missing.empty() && spare_keeper_) missing = spare_keeper_->unfinished();
  for (const auto& workload : workloads_) {
    const std::string waits = workload->unfinished(observer_.truth());
    if (missing.empty()) missing = waits;
  }
  const auto open = std::ranges::find_if(history_.leases, [&](const verify::LeaseHistory& lease) {
    const bool exists = observer_.leases_ever().contains(lease.id) && !observer_.lease_ends().contains(lease.id);
    return exists && lease.abandoned != Instant::never();
  });
  if (missing.empty() && open != history_.leases.end()) missing = fmt::format("lease {} has not ended", open->id);
  const auto alive = std::ranges::find_if(history_.sessions, [&](const verify::SessionHistory& session) {
    return session.id != 0 && session.abandoned != Instant::never() && !observer_.lease_ends().contains(session.id);
  });
  if (missing.empty() && alive != history_.sessions.end()) missing = alive->name + ": its session has not ended";
  if (missing.empty() && (plan_.settings.consul || !history_.counted_on.empty())) missing = lease_of_program();
  const auto ending = std::ranges::find_if(observer_.lease_ends(),
                                           [](const auto& end) { return end.second.emptied == Instant::never(); });
  if (missing.empty() && ending != observer_.lease_ends().end()) {
    missing = fmt::format("lease {} has ended but still owns keys", ending->first);
  }
  return missing;
}

std::optional<verify::Violation> World::wait_for_rest(Duration patience) {
  const Instant end = scheduler_.now() + patience;
  std::string missing;
  uint64_t logged = 0;
  while (scheduler_.now() < end) {
    missing = missing_for_rest();
    // A request that its client has given up may still reach the log.
    const uint64_t before = std::exchange(logged, observer_.ledger().highest().index);
    if (missing.empty() && before != logged) missing = "the log grows";
    if (missing.empty()) return std::nullopt;
    run_for(milliseconds(250));
  }
  return verify::Violation{
      .rule = "healing",
      .what = fmt::format("{} s after the faults ended: {}", patience.count() / 1'000'000'000, missing),
      .window = {}};
}

std::vector<verify::Violation> World::disconnect_clients() {
  verify::Findings findings;
  for (const auto& workload : workloads_) workload->quit();
  strangers_->close();
  if (operator_) operator_->disconnect();
  run_for(kGoodbye);
  for (const MachineId machine : members()) {
    Member& one = member(machine);
    if (one.refuses_to_start()) continue;
    if (one.connections() > 0) {
      findings.add("leftovers", fmt::format("m{} still has {} client connections", machine, one.connections()));
    }
    if (one.pending() > 0) {
      findings.add("leftovers", fmt::format("m{} still has {} unanswered requests of clients", machine, one.pending()));
    }
  }
  return findings.take();
}

}  // namespace witan::sim
