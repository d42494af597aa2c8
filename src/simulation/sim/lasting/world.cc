#include "simulation/sim/lasting/world.h"

#include <algorithm>
#include <array>
#include <deque>
#include <iterator>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "simulation/sim/datacenters/hosts.h"
#include "simulation/sim/lasting/faults.h"
#include "simulation/sim/lasting/probes.h"
#include "simulation/sim/lasting/promise.h"
#include "simulation/sim/verdicts/expectation.h"
#include "simulation/verify/progress.h"

namespace witan::sim::lasting {
namespace {

constexpr Duration kWarmUp = seconds(5);  // every probe has found its first member, and has its session
// From the last fault on. It is longer than the sessions of a world with one faulty member, even Consul's doubled ones.
constexpr Duration kLasting = seconds(55);
constexpr Duration kLeaderSettles = seconds(30);
constexpr Duration kVerdictTime = seconds(15);  // from the last fault to the first examination
constexpr Duration kVerdictInterval = seconds(4);
constexpr Duration kProbesExpire = seconds(180);  // Consul's sessions last twice their TTL
constexpr MachineId kFirstProbe = 101;

// In the order of ClientKind.
constexpr std::array kProbeMakers = {make_etcd_probe, make_zookeeper_probe, make_consul_probe, make_library_probe,
                                     make_agent_probe};

}  // namespace

// The promise is made for the default timeouts, and for sound members that carry their load with ease.
Plan draw_plan(uint64_t seed) {
  const Plan drawn = sim::draw_plan(seed);
  Rng rng = Rng(seed).fork("lasting");
  Plan plan{.seed = seed, .members = rng.chance(1, 2) ? 3U : 5U, .machines = drawn.machines};
  plan.random_order = drawn.random_order;
  plan.settings = {.snapshot_entries = std::max<uint64_t>(drawn.settings.snapshot_entries, 200),
                   .keep_entries = std::max<uint64_t>(drawn.settings.keep_entries, 50),
                   .zookeeper_tick = seconds(2),
                   .consul = true};
  plan.machines.one_loop = false;  // a stuck apply would be a frozen process
  plan.machines.disk_time = std::min<Duration>(plan.machines.disk_time, milliseconds(2));
  plan.network.least_delay = drawn.network.least_delay;
  plan.network.most_delay = std::min<Duration>(drawn.network.most_delay, milliseconds(4));
  plan.clients = {.kv = rng.below(4),
                  .watchers = rng.below(2),
                  .lease = rng.below(2),
                  .lock = rng.below(3),
                  .election = 0,
                  .think = milliseconds(rng.between(50, 400)),
                  .value_bytes = drawn.clients.value_bytes};
  return plan;
}

class World::Impl final : private Observer::RaftListener {
 public:
  explicit Impl(const Plan& plan) : world_(plan), rng_(Rng(plan.seed).fork("lasting faults")) {
    const uint64_t victims = plan.members == 5 && rng_.chance(2, 3) ? 2 : 1;
    while (faults_.size() < victims) faults_.push_back(draw_faults(rng_));
    for (const MachineId machine : world_.members()) world_.member(machine).link({});
    world_.observer().listen(this);
  }

  Verdict run() {
    const Instant begin = now();
    world_.start();
    const MachineId victim = draw_victim();
    start_clients(victim);
    check_status();
    suffer_faults(victim);
    for (const verify::Violation& violation : verify::check_progress(progress_))
      verdict_.violations.push_back(violation);
    count_progress();
    end_clients();
    if (verdict_.violations.empty()) check_safety();
    verdict_.virtual_time = now() - begin;
    verdict_.events = world_.scheduler().events();
    verdict_.hash = world_.scheduler().hash();
    return verdict_;
  }

  sim::World& world() { return world_; }

 private:
  Instant now() { return world_.scheduler().now(); }

  void raft_status(MachineId /*machine*/, const raft::Status& status) override {
    if (status.role != raft::Role::Leader || status.term <= last_term_) return;
    last_term_ = status.term;
    progress_.elections.push_back(now());
  }
  void committed() override {}

  // ---- Clients

  // One pair of probes of each kind begins at the victim, and one at any member.
  void start_clients(MachineId victim) {
    world_.make_workloads();
    for (const auto& workload : world_.workloads()) {
      workload->start();
      clients_.push_back(workload->machine());
    }
    for (const ClientKind kind : kClientKinds) {
      add_pair(kind, victim);
      add_pair(kind, 1 + static_cast<MachineId>(rng_.below(world_.plan().members)));
    }
    world_.run_for(kWarmUp + milliseconds(rng_.between(0, 5000)));
    world_.network().unblock_all();
  }

  void add_pair(ClientKind kind, MachineId home) {
    const Promise promise = promise_to(kind, world_.members().size(), faults_);
    const std::string key = fmt::format("{}-{}", name_of(kind), progress_.clients.size());
    verify::ClientProgress& record =
        progress_.clients.emplace_back(fmt::format("{} (first at m{})", key, home), promise.pause, promise.stale);
    const auto hides = [](const auto& faults) { return std::ranges::any_of(faults, &Fault::hides_member); };
    ProbeHost::Settings settings{key, world_.members(), promise.session, std::ranges::any_of(faults_, hides)};
    rng_.shuffle(std::span(settings.servers));
    if (kind == ClientKind::Agent) settings.servers = {add_agent(home)};
    for (const Role role : {Role::Writer, Role::Follower}) {
      const MachineId machine = add_machine(home);
      ProbeHost& host =
          hosts_.emplace_back(world_.context(machine), machine, settings, world_.history(), record, Rng(rng_.next()));
      probes_.push_back(kProbeMakers[static_cast<size_t>(kind)](role, host));
    }
  }

  // Until the end of the warm-up, the machine reaches no other member than `home`.
  MachineId add_machine(MachineId home) {
    const auto machine = static_cast<MachineId>(kFirstProbe + hosts_.size() + agents_.size());
    clients_.push_back(machine);
    for (const MachineId member : world_.members()) {
      if (member != home) world_.network().refuse(machine, member);
    }
    return machine;
  }

  MachineId add_agent(MachineId home) {
    const MachineId machine = add_machine(home);
    agent::AgentOptions options{.data_dir = "data"};
    for (const MachineId member : world_.members()) options.endpoints.push_back(world_.member(member).client_address());
    options.registry.name = fmt::format("m{}", machine);
    options.registry.address = Network::host_of(machine);
    options.registry.own_node = true;
    options.registry.client_agent = true;
    agents_.push_back(
        datacenters::make_agent_host(world_.context(machine), machine, std::move(options), Rng(rng_.next())));
    agents_.back()->start();
    return machine;
  }

  void end_clients() {
    for (ProbeHost& host : hosts_) host.loop().close();
    probes_.clear();
    for (const auto& agent : agents_) agent->crash(false);
    for (const auto& workload : world_.workloads()) workload->stop();
  }

  // ---- Faults

  // Prefers the leader, because its faults affect all clients.
  MachineId draw_victim() {
    for (;;) {
      const auto any = 1 + static_cast<MachineId>(rng_.below(world_.plan().members));
      const MachineId drawn = rng_.chance(1, 2) ? world_.leader() : any;
      if (std::ranges::count(victims_, drawn) == 0) return drawn;
    }
  }

  // A second victim fails together with the first, or later, when it may have become the leader.
  void suffer_faults(MachineId first) {
    const bool has_second = faults_.size() == 2;
    const Duration apart = has_second && rng_.chance(2, 3) ? milliseconds(rng_.between(1, 15'000)) : Duration::zero();
    progress_.begin = now();
    progress_.settled_by = now() + apart + kLeaderSettles;
    progress_.end = now() + apart + kLasting;
    // A leader that is only slowed down may serve for any time, until a burst of work or of losses makes it give way.
    const auto only_slows_down = [](const auto& faults) { return std::ranges::all_of(faults, &Fault::only_delays); };
    progress_.late_elections = static_cast<size_t>(std::ranges::count_if(faults_, only_slows_down));
    fail_member(first, faults_.front());
    world_.run_for(apart);
    if (has_second) fail_member(draw_victim(), faults_.back());
    world_.run_for(kVerdictTime);
    while (now() + kVerdictInterval < progress_.end) {
      const Instant next = now() + kVerdictInterval;
      check_status();
      world_.run_for(next - now());
    }
    world_.run_for(progress_.end - now());
  }

  void fail_member(MachineId victim, const std::vector<Fault>& faults) {
    victims_.push_back(victim);
    const char* const role = victim == world_.leader() ? "leader" : "follower";
    expected_.faulty.insert(world_.member(victim).options().name);
    if (std::ranges::any_of(faults, &Fault::is_severe)) expected_.noticed.insert(world_.member(victim).options().name);
    for (const Fault& fault : faults) {
      injected_.push_back(fmt::format("{}: {} m{}: {}", verify::describe(now()), role, victim, describe(fault)));
      world_.journal().note(injected_.back());
      ++verdict_.counts[fmt::format("fault: {} at a {}", name_of(fault.kind), role)];
      inject(fault, world_, victim, clients_, progress_.end, rng_);
    }
  }

  // ---- Results

  // Keeps only the first violation. A slow leader may give way at any time, and all members lack a leader for a moment
  // then. So a false blame counts only if it lasts until the next examination.
  void check_status() {
    std::vector<Examinee> examinees;
    for (const MachineId machine : world_.members()) examinees.push_back(world_.member(machine).examinee());
    RunFor run_for = [this](Duration span) { world_.run_for(span); };
    const std::optional<verify::Violation> violation = check_verdict(examine(examinees, run_for), expected_);
    ++verdict_.counts["verdicts"];
    const bool is_excused =
        progress_.late_elections > 0 && violation && violation->rule == std::string_view("verdict-cause");
    const bool was_excused = std::exchange(was_excused_, is_excused);
    if (!violation || (is_excused && !was_excused) || !verdict_.violations.empty()) return;
    verdict_.violations.push_back(*violation);
    verdict_.violations.back().window.push_back("examined until " + verify::describe(now()));
  }

  void count_progress() {
    for (verify::Violation& violation : verdict_.violations)
      violation.window.insert(violation.window.begin(), injected_.begin(), injected_.end());
    verdict_.counts["elections"] = progress_.elections.size();
    for (const verify::ClientProgress& client : progress_.clients)
      verdict_.counts["calls"] += client.acknowledged.size();
    for (const auto& [kind, lines] : world_.journal().kinds()) verdict_.counts["log: " + kind] = lines;
  }

  void check_safety() {
    for (const MachineId machine : world_.members()) {
      if (world_.member(machine).damaged()) world_.stop_for_good(machine);
    }
    world_.heal();
    const auto add = [this](std::vector<verify::Violation> more) {
      std::ranges::move(more, std::back_inserter(verdict_.violations));
    };
    if (auto unrest = world_.wait_for_rest(kProbesExpire)) add({std::move(*unrest)});
    for (const auto& workload : world_.workloads()) workload->finish();
    world_.observer().examine_disks();
    if (verdict_.violations.empty()) add(world_.disconnect_clients());
    add(world_.run_checkers());
  }

  sim::World world_;
  Rng rng_;
  std::vector<std::vector<Fault>> faults_;  // of each victim
  std::vector<MachineId> victims_;          // so far
  std::vector<std::string> injected_;       // a line for each fault so far
  std::vector<MachineId> clients_;          // the machines of the workloads, the probes and the agents
  verify::ProgressHistory progress_;
  Expectation expected_;
  bool was_excused_ = false;  // the last examination has blamed a sound member
  raft::Term last_term_;      // of the last election
  std::vector<std::unique_ptr<datacenters::Host>> agents_;
  std::deque<ProbeHost> hosts_;
  std::vector<std::unique_ptr<Probe>> probes_;
  Verdict verdict_;
};

World::World(const Plan& plan) : impl_(std::make_unique<Impl>(plan)) {}
World::~World() = default;

Verdict World::run() { return impl_->run(); }
Scheduler& World::scheduler() { return impl_->world().scheduler(); }
Journal& World::journal() { return impl_->world().journal(); }

}  // namespace witan::sim::lasting
