#include "simulation/sim/plan.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/format.h>

#include "foundation/base/rng.h"

namespace witan::sim {
namespace {

// ---- Drawing a plan -----------------------------------------------------------------------------

template <class T, size_t N>
T one_of(Rng& rng, const std::array<T, N>& choices) {
  return choices[rng.below(N)];
}

void draw_settings(Rng rng, MemberSettings& settings) {
  settings.election = milliseconds(one_of(rng, std::array{300, 1000, 1000, 2000}));
  settings.heartbeat = settings.election / 10;
  settings.snapshot_entries = one_of(rng, std::array<uint64_t, 5>{10, 50, 200, 1000, 100'000});
  settings.keep_entries = one_of(rng, std::array<uint64_t, 4>{0, 5, 50, 500});
  settings.segment_bytes = one_of(rng, std::array<uint64_t, 3>{4096, 16384, 65536});
  settings.append_bytes = one_of(rng, std::array<size_t, 4>{1, 300, 4096, size_t{1} << 20});
  settings.inflight_messages = one_of(rng, std::array<size_t, 3>{1, 4, 256});
  settings.tail_bytes = one_of(rng, std::array<size_t, 3>{1000, 20'000, size_t{1} << 20});
  settings.auto_compaction = seconds(one_of(rng, std::array{3, 3600, 3600}));
  settings.history_bytes = one_of(rng, std::array<int64_t, 3>{20'000, int64_t{1} << 30, int64_t{1} << 30});
  settings.watch_buffer_bytes = one_of(rng, std::array<size_t, 3>{1, 2000, size_t{2} << 20});
  settings.read_slice = one_of(rng, std::array<size_t, 3>{1, 5, 4096});
}

void draw_machines_and_network(Rng rng, Plan& plan) {
  plan.random_order = rng.chance(3, 4);

  Machines& machines = plan.machines;
  machines.one_loop = rng.chance(1, 3);
  machines.api_loops = machines.one_loop ? 1 : 1 + rng.below(2);
  machines.task_cost = std::chrono::microseconds(one_of(rng, std::array{0, 5, 50}));
  machines.disk_time = std::chrono::microseconds(one_of(rng, std::array{50, 300, 2000, 10'000}));

  NetworkOptions& network = plan.network;
  network.least_delay = std::chrono::microseconds(one_of(rng, std::array{20, 200, 1000}));
  network.most_delay = network.least_delay * one_of(rng, std::array{1, 3, 20});
  network.late_per_mille = one_of(rng, std::array<uint64_t, 3>{0, 5, 50});
  network.late = plan.settings.election / one_of(rng, std::array{100, 10, 4});
  network.buffer_bytes = one_of(rng, std::array<size_t, 3>{1000, 20'000, size_t{256} << 10});
  network.largest_chunk = one_of(rng, std::array<size_t, 3>{100, 5000, size_t{64} << 10});
}

void draw_clients(Rng rng, Clients& clients) {
  clients.kv = 2 + rng.below(4);
  clients.watchers = 1 + rng.below(4);
  clients.lease = rng.below(3);
  clients.lock = rng.below(4);
  clients.election = rng.below(3);
  clients.keys = 1 + rng.below(12);
  clients.think = milliseconds(one_of(rng, std::array{25, 80, 200}));
  clients.value_bytes = one_of(rng, std::array<size_t, 4>{0, 50, 50, 3000});
}

// Half of all faults are disabled in each world, so that each fault also occurs without the others.
void draw_faults(Rng rng, FaultRates& faults) {
  const auto draw = [&](int often) { return rng.chance(1, 2) ? 0 : static_cast<int>(rng.between(1, often)); };
  faults.power_loss = draw(20);
  faults.kill = draw(20);
  faults.restart = draw(15);
  faults.pause = draw(25);
  faults.partition = draw(30);
  faults.stream_cut = draw(60);
  faults.stream_stall = draw(40);
  faults.slow_network = draw(10);
  faults.clock_change = draw(20);
  faults.slow_disk = draw(15);
  faults.stalled_disk = draw(15);
  faults.full_disk = draw(5);
  faults.bit_rot = draw(5);
  faults.slow_apply = draw(20);
  faults.membership_change = draw(20);
  faults.leader_transfer = draw(20);
  faults.compaction = draw(40);
  faults.client_reconnect = draw(40);
  faults.leader_churn = draw(30);
  faults.old_copy = draw(20);
}

// Some worlds have only failures and transfers of leaders, because the necessary sequences are rare among other faults.
// These worlds have busier clients. In half of these worlds a leader sends one entry at a time, so that it can fail
// between two entries, and the machines are fast.
void draw_leader_churn(Rng rng, Plan& plan) {
  if (plan.members == 1 || !rng.chance(1, 6)) return;
  plan.only_leader_churn = true;
  plan.faults = {.leader_transfer = 60, .leader_churn = 100};
  plan.clients.kv = 8;
  plan.clients.kv_readers = 4;
  plan.clients.think = milliseconds(10);
  if (!rng.chance(1, 2)) return;
  plan.settings.append_bytes = 1;
  plan.settings.inflight_messages = 1;
  plan.machines.disk_time = std::min<Duration>(plan.machines.disk_time, std::chrono::microseconds(300));
  plan.network.most_delay = std::min<Duration>(plan.network.most_delay, milliseconds(1));
}

// About half of all worlds have ZooKeeper clients.
void draw_zookeeper(Rng rng, Plan& plan) {
  plan.settings.zookeeper_tick = milliseconds(one_of(rng, std::array{500, 500, 1000}));
  if (rng.chance(1, 2)) return;
  plan.clients.znode = 1 + rng.below(4);
  plan.clients.znode_lock = rng.below(4);
  plan.clients.znodes = 1 + rng.below(8);
}

// Draws the parts that only some worlds have: a cluster key, strangers, deaf clients and replaced members.
void draw_rare_parts(Rng rng, Plan& plan) {
  if (plan.only_leader_churn) return;
  plan.cluster_key = rng.chance(1, 6);
  if (rng.chance(1, 3)) plan.faults.stranger = static_cast<int>(rng.between(20, 200));
  if (rng.chance(1, 4)) plan.clients.deaf = 1 + rng.below(2);
  if (plan.members == 1) return;
  if (rng.chance(1, 4)) plan.faults.replacement = static_cast<int>(rng.between(10, 30));
  if (rng.chance(1, 8)) plan.faults.removal_in_outage = static_cast<int>(rng.between(5, 20));
}

// Only worlds with a fast log can carry greedy clients.
void draw_greedy_clients(Rng rng, Plan& plan) {
  const bool is_fast = plan.network.buffer_bytes >= 20'000 && plan.settings.inflight_messages > 1;
  if (is_fast && !plan.only_leader_churn && rng.chance(1, 6)) plan.clients.greedy = 1 + rng.below(2);
}

// In two of three worlds an entry that ends a lease deletes at most one or two keys (core L4a).
void draw_lease_ends(Rng rng, MemberSettings& settings) {
  settings.lease_keys_at_once = static_cast<int64_t>(rng.below(3));
}

// Limits the load to the capacity of the drawn network and log. Otherwise requests are late even if all members work
// correctly.
void limit_load(Plan& plan) {
  Clients& clients = plan.clients;
  clients.value_bytes = std::min(clients.value_bytes, plan.network.buffer_bytes / 10);
  const bool one_by_one = plan.settings.inflight_messages == 1 && plan.settings.append_bytes < 1000;
  if (one_by_one && plan.machines.disk_time + plan.network.most_delay > milliseconds(3)) {
    clients.think = std::max<Duration>(clients.think, milliseconds(200));
  }
}

// Each group has a generator of its own, so that a new group does not change the worlds of existing seeds. The names of
// the generators are part of the draw, so they must not change.
Plan draw_plan_without_spares(uint64_t seed) {
  Rng rng = Rng(seed).fork("plan");
  Plan plan;
  plan.seed = seed;
  plan.members = one_of(rng, std::array<size_t, 8>{1, 3, 3, 3, 3, 3, 5, 5});
  draw_settings(rng.fork("tuning"), plan.settings);
  draw_machines_and_network(rng.fork("machines"), plan);
  draw_clients(rng.fork("load"), plan.clients);
  draw_faults(rng.fork("faults"), plan.faults);
  draw_leader_churn(rng.fork("short reigns"), plan);
  draw_zookeeper(rng.fork("zookeeper"), plan);
  draw_rare_parts(rng.fork("visitors"), plan);
  draw_greedy_clients(Rng(seed).fork("greedy"), plan);
  draw_lease_ends(rng.fork("lease ends"), plan.settings);
  limit_load(plan);
  return plan;
}

// A voter that is dead for good leaves no room for the faults that stop another member for good.
void draw_spares(Rng rng, Plan& plan) {
  if (plan.members < 3 || plan.only_leader_churn || !rng.chance(1, 8)) return;
  plan.replace_after = plan.settings.election * rng.between(2, 5);
  FaultRates& faults = plan.faults;
  faults.membership_change = faults.replacement = faults.removal_in_outage = faults.bit_rot = faults.old_copy = 0;
  faults.partition = std::max(faults.partition, 20);
}

Plan draw_plan_with_failing_clients(uint64_t seed) {
  Plan plan = draw_plan_without_spares(seed);
  Rng rng = Rng(seed).fork("library");
  const Clients drawn = plan.clients;
  plan.clients = {.kv = 1,
                  .watchers = 0,
                  .lease = 0,
                  .lock = 0,
                  .election = 0,
                  .keys = drawn.keys,
                  .library = 2 + rng.below(4),
                  .think = drawn.think,
                  .value_bytes = drawn.value_bytes};
  plan.fault_period = seconds(30);
  // As in draw_faults(), each fault also occurs without the others.
  const auto draw = [&](int often) { return rng.chance(1, 2) ? 0 : static_cast<int>(rng.between(1, often)); };
  plan.faults.client_pause = draw(30);
  plan.faults.client_partition = draw(40);
  plan.faults.client_clock = draw(30);
  return plan;
}

// Each condition is drawn by itself, so that it occurs alone and together with each other one.
void draw_conditions(Rng rng, Plan& plan) {
  if (rng.chance(1, 2)) {
    Logins& logins = plan.logins.emplace();
    logins.token_ttl = seconds(rng.between(2, 8));
    logins.jwt = rng.chance(1, 2);
    if (rng.chance(1, 3)) logins.enabled_after = milliseconds(rng.between(1, 20'000));
  }
  if (rng.chance(1, 3)) {
    // Several times what the programs of a world store, so that they have room whenever the filler's keys are gone.
    plan.settings.memory_quota = int64_t{128} << 10;
    // Smaller buffers would take seconds for one value of the filler.
    plan.network.buffer_bytes = std::max<size_t>(plan.network.buffer_bytes, 20'000);
  }
  if (rng.chance(1, 4)) plan.faults.compaction = static_cast<int>(rng.between(40, 150));
  if (rng.chance(1, 3)) plan.faults.client_wall_clock = static_cast<int>(rng.between(5, 40));
  if (rng.chance(1, 3)) plan.faults.outage = static_cast<int>(rng.between(3, 8));
}

// ---- Describing a plan --------------------------------------------------------------------------

double to_ms(Duration span) { return static_cast<double>(span.count()) / 1e6; }

std::string describe_members(const Plan& plan) {
  const MemberSettings& s = plan.settings;
  return fmt::format(
      "{} members, election {} ms, snapshot every {} keeping {}, segments {}, appends of {} x{}, tail {}, reads of {}, "
      "compaction {} s, history {}, lease ends of {} keys",
      plan.members, to_ms(s.election), s.snapshot_entries, s.keep_entries, s.segment_bytes, s.append_bytes,
      s.inflight_messages, s.tail_bytes, s.read_slice, s.auto_compaction / seconds(1), s.history_bytes,
      s.lease_keys_at_once);
}

std::string describe_machines(const Machines& m) {
  return fmt::format("{}{} loops, task {} ms, disk {} ms", m.one_loop ? "one shared of " : "", m.api_loops,
                     to_ms(m.task_cost), to_ms(m.disk_time));
}

std::string describe_network(const NetworkOptions& n) {
  return fmt::format("network {}-{} ms late {}/1000 buffer {} chunk {}", to_ms(n.least_delay), to_ms(n.most_delay),
                     n.late_per_mille, n.buffer_bytes, n.largest_chunk);
}

std::string describe_clients(const Clients& c, Duration zookeeper_tick) {
  return fmt::format(
      "{} kv of which {} only read, {} watch, {} lease, {} lock, {} election, {} keys, {} node and {} node lock (tick "
      "{} ms, {} nodes), think {} ms, values {}",
      c.kv, c.kv_readers, c.watchers, c.lease, c.lock, c.election, c.keys, c.znode, c.znode_lock, to_ms(zookeeper_tick),
      c.znodes, to_ms(c.think), c.value_bytes);
}

std::string describe_consul(const Plan& plan) {
  if (!plan.settings.consul) return "";
  return fmt::format("; Consul: {} writers, {} readers, {} lockers, {} topics", plan.clients.consul_writers,
                     plan.clients.consul_readers, plan.clients.consul_lockers, plan.settings.consul_topics);
}

std::string describe_conditions(const Plan& plan) {
  std::string text;
  if (const auto& logins = plan.logins) {
    text += fmt::format("; {} of {} ms, demanded after {} ms", logins->jwt ? "JWTs" : "simple tokens",
                        to_ms(logins->token_ttl), to_ms(logins->enabled_after));
  }
  if (plan.settings.memory_quota > 0) text += fmt::format("; quota {}", plan.settings.memory_quota);
  if (plan.faults.client_wall_clock > 0) text += fmt::format("; client wall clock {}", plan.faults.client_wall_clock);
  if (plan.faults.outage > 0) text += fmt::format("; outage {}", plan.faults.outage);
  return text;
}

struct NamedRate {
  std::string_view name;
  int FaultRates::* rate;
};

constexpr NamedRate kNamedRates[] = {
    {"power", &FaultRates::power_loss},
    {"kill", &FaultRates::kill},
    {"restart", &FaultRates::restart},
    {"pause", &FaultRates::pause},
    {"partition", &FaultRates::partition},
    {"cut", &FaultRates::stream_cut},
    {"stall", &FaultRates::stream_stall},
    {"slownet", &FaultRates::slow_network},
    {"clock", &FaultRates::clock_change},
    {"slowdisk", &FaultRates::slow_disk},
    {"stalldisk", &FaultRates::stalled_disk},
    {"full", &FaultRates::full_disk},
    {"rot", &FaultRates::bit_rot},
    {"slowapply", &FaultRates::slow_apply},
    {"members", &FaultRates::membership_change},
    {"transfer", &FaultRates::leader_transfer},
    {"compact", &FaultRates::compaction},
    {"reconnect", &FaultRates::client_reconnect},
    {"churn", &FaultRates::leader_churn},
    {"old copy", &FaultRates::old_copy},
    {"strangers", &FaultRates::stranger},
    {"replacement", &FaultRates::replacement},
    {"hasty removal", &FaultRates::removal_in_outage},
    {"client pause", &FaultRates::client_pause},
    {"client partition", &FaultRates::client_partition},
    {"client clock", &FaultRates::client_clock},
};

std::string describe_faults(const FaultRates& faults) {
  std::string text = "faults/100s:";
  for (const NamedRate& one : kNamedRates) text += fmt::format(" {} {}", one.name, faults.*one.rate);
  return text;
}

}  // namespace

Plan draw_plan(uint64_t seed) {
  Plan plan = draw_plan_without_spares(seed);
  draw_spares(Rng(seed).fork("spares"), plan);
  return plan;
}

Plan draw_library_plan(uint64_t seed) {
  Plan plan = draw_plan_with_failing_clients(seed);
  draw_conditions(Rng(seed).fork("conditions"), plan);
  return plan;
}

Plan draw_recipe_plan(uint64_t seed, Recipe recipe) {
  Plan plan = draw_library_plan(seed);
  plan.clients.recipe = recipe;
  plan.clients.with_recipe = 1 + plan.clients.library;
  // The first two clients of a placement are no participants.
  if (recipe == Recipe::Placement) plan.clients.with_recipe += 2;
  plan.clients.library = 0;
  return plan;
}

Plan draw_consul_plan(uint64_t seed) {
  Plan plan = draw_plan_with_failing_clients(seed);
  Rng rng = Rng(seed).fork("consul");
  plan.settings.consul = true;
  plan.settings.consul_topics = one_of(rng, std::array<size_t, 4>{1, 6, 100'000, 100'000});
  plan.clients.library = 0;
  plan.clients.consul_writers = 1 + rng.below(2);
  plan.clients.consul_readers = 3 + rng.below(4);
  plan.clients.consul_lockers = 2 + rng.below(2);
  plan.clients.think = std::max<Duration>(plan.clients.think, milliseconds(40));
  plan.fault_period = seconds(20);
  return plan;
}

Plan draw_access_plan(uint64_t seed) {
  Plan plan = draw_plan_with_failing_clients(seed);
  plan.clients.library = 0;
  plan.clients.guests = 4 + Rng(seed).fork("access").below(4);
  plan.clients.think = std::max<Duration>(plan.clients.think, milliseconds(25));
  plan.fault_period = seconds(20);
  return plan;
}

std::string describe(const Plan& plan) {
  return fmt::format(
      "{}, {}, {}; clients: {}; {}; {} deaf and {} greedy clients, {} clients with the library{}{}{}{}{}",
      describe_members(plan), describe_machines(plan.machines), describe_network(plan.network),
      describe_clients(plan.clients, plan.settings.zookeeper_tick), describe_faults(plan.faults), plan.clients.deaf,
      plan.clients.greedy, plan.clients.library + plan.clients.with_recipe,
      plan.cluster_key ? ", members with a key" : "", plan.replace_after > Duration::zero() ? ", spares" : "",
      describe_consul(plan), describe_conditions(plan),
      plan.clients.guests > 0 ? fmt::format("; {} guests", plan.clients.guests) : "");
}

}  // namespace witan::sim
