#include "simulation/sim/nemesis.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/world.h"

namespace witan::sim {
namespace {

constexpr Duration kTick = milliseconds(100);

}  // namespace

Nemesis::Nemesis(World& world, Operator& cluster_operator, Rng rng)
    : world_(world), operator_(cluster_operator), rng_(std::move(rng)),
      churn_(world, cluster_operator, *this, rng_.fork("succession")) {}

void Nemesis::stop() {
  stopped_ = true;
  churn_.stop();
}

void Nemesis::start() {
  world_.scheduler().after(kTick, [this] { tick(); });
}

void Nemesis::tick() {
  if (stopped_) return;
  disturb_processes();
  disturb_disks();
  disturb_network();
  change_clock();
  administer();
  reconnect_client();
  send_stranger();
  if (world_.plan().clients.deaf > 0) world_.check_backlogs();
  replace_or_remove_member();
  disturb_client_machines();
  start();
}

// `rate` is per 100 s, and a tick is a tenth of a second.
bool Nemesis::draw(int rate) { return rate > 0 && rng_.chance(static_cast<uint64_t>(rate), 1000); }

// Prefers the leader, because its failures affect the cluster most.
MachineId Nemesis::random_member() {
  const std::vector<MachineId> members = world_.members();
  if (world_.should_run(world_.leader()) && rng_.chance(1, 3)) return world_.leader();
  return members[rng_.below(members.size())];
}

Member* Nemesis::random_running_member() {
  Member& member = world_.member(random_member());
  return member.running() ? &member : nullptr;
}

void Nemesis::record(const std::string& fault, MachineId machine) {
  world_.count("fault: " + fault);
  world_.journal().note(fmt::format("m{}: {}", machine, fault));
}

void Nemesis::restart_later(MachineId machine) {
  const Duration after(rng_.chance(1, 3) ? rng_.between(0, 50'000'000) : rng_.between(0, 3'000'000'000));
  world_.scheduler().after(after, [this, machine] {
    if (stopped_ || !world_.should_run(machine) || world_.scheduler().now() < outage_end_) return;
    Member& member = world_.member(machine);
    if (!member.running()) member.start();
  });
}

// ---- Machines and processes ---------------------------------------------------------------------

void Nemesis::disturb_processes() {
  const FaultRates& rates = world_.plan().faults;
  // Processes that ended by themselves are restarted, as a supervisor would do.
  for (const MachineId machine : world_.members()) {
    if (!world_.member(machine).running() && rng_.chance(1, 20)) restart_later(machine);
  }
  if (draw(rates.power_loss)) lose_power();
  if (draw(rates.outage)) begin_outage();
  if (draw(rates.kill)) {
    if (Member* member = random_running_member()) {
      record("killed", member->machine());
      member->kill();
      restart_later(member->machine());
    }
  }
  if (draw(rates.restart)) {
    if (Member* member = random_running_member()) {
      record("clean stop", member->machine());
      member->stop();
      restart_later(member->machine());
    }
  }
  if (draw(rates.pause)) {
    if (Member* member = random_running_member()) {
      record("paused", member->machine());
      member->pause(Duration(rng_.between(10'000'000, rng_.chance(1, 2) ? 500'000'000 : 6'000'000'000)));
    }
  }
  if (draw(rates.slow_apply)) {
    if (Member* member = random_running_member()) {
      record("slow to apply", member->machine());
      member->block_state(Duration(rng_.between(1'000'000, 3'000'000'000)));
    }
  }
}

void Nemesis::crash(MachineId machine) {
  Member& member = world_.member(machine);
  if (!member.running()) return;
  const bool power = rng_.chance(1, 2);
  record(power ? "power lost" : "killed", machine);
  power ? member.lose_power() : member.kill();
  restart_later(machine);
}

// Most programs have leases of 2 to 6 s, and the others of 10 s.
void Nemesis::begin_outage() {
  if (world_.scheduler().now() < outage_end_) return;
  const Duration span = milliseconds(rng_.between(6000, 11'000));
  outage_end_ = world_.scheduler().now() + span;
  world_.count("fault: outage");
  world_.journal().note("all members go down");
  for (const MachineId machine : world_.members()) {
    crash(machine);
    world_.scheduler().after(span, [this, machine] { restart_later(machine); });
  }
}

// Cuts the power of one machine or of all machines, at once or during a disk operation.
void Nemesis::lose_power() {
  std::vector<MachineId> victims{random_member()};
  if (rng_.chance(1, 5)) victims = world_.members();
  for (const MachineId machine : victims) {
    Member& member = world_.member(machine);
    if (!member.running()) continue;
    if (rng_.chance(1, 2)) {
      record("power lost", machine);
      member.lose_power();
      restart_later(machine);
    } else {
      record("power lost while writing", machine);
      member.lose_power_after(1 + rng_.below(40));
    }
  }
}

// ---- Disks --------------------------------------------------------------------------------------

void Nemesis::disturb_disks() {
  const FaultRates& rates = world_.plan().faults;
  const auto for_a_while = [this](Duration least, Duration most, Task end) {
    world_.scheduler().after(Duration(rng_.between(least.count(), most.count())), std::move(end));
  };
  if (draw(rates.slow_disk)) {
    const MachineId machine = random_member();
    record("slow disk", machine);
    world_.member(machine).pace().set_slowness(rng_.between(3, 60));
    for_a_while(milliseconds(100), seconds(4), [this, machine] { world_.member(machine).pace().set_slowness(1); });
  }
  if (draw(rates.stalled_disk)) {
    const MachineId machine = random_member();
    record("stalled disk", machine);
    world_.member(machine).pace().stall_until(world_.scheduler().now() +
                                              Duration(rng_.between(50'000'000, 8'000'000'000)));
  }
  if (draw(rates.full_disk)) {
    const MachineId machine = random_member();
    record("full disk", machine);
    world_.member(machine).disk().set_full(true);
    for_a_while(milliseconds(100), seconds(5), [this, machine] { world_.member(machine).disk().set_full(false); });
  }
  if (draw(rates.bit_rot)) damage_disk();
  if (draw(rates.old_copy)) copy_disk();
  restore_old_copy();
}

// Requires that all voters should run, because a new voter does not run yet if the answer to its addition was lost. No
// change may have been requested: the leader could still remove another voter, because the lost one has just answered.
bool Nemesis::can_lose_any_voter() const {
  if (operator_.busy()) return false;
  const std::set<MachineId> voters = world_.observer().voters();
  const auto should_run = [this](MachineId voter) { return world_.should_run(voter); };
  return world_.observer().settled() && voters.size() >= 3 && std::ranges::all_of(voters, should_run);
}

// At most one machine per world is damaged, because the damage may be found only at a later start.
void Nemesis::damage_disk() {
  if (disk_damaged_ || !can_lose_any_voter()) return;
  const MachineId machine = random_member();
  Member& member = world_.member(machine);
  if (member.running()) member.kill();
  member.damage();
  if (!member.damaged()) return restart_later(machine);
  disk_damaged_ = true;
  record("bit rot", machine);
  restart_later(machine);
}

void Nemesis::copy_disk() {
  const MachineId machine = random_member();
  if (copy_ || disk_damaged_ || !can_lose_any_voter() || !world_.member(machine).serving()) return;
  copy_ = Copy{.machine = machine,
               .member = world_.member(machine).id(),
               .disk = world_.member(machine).copy_disk(),
               .voters = world_.observer().voters(),
               .due = world_.scheduler().now() + Duration(rng_.between(200'000'000, 6'000'000'000))};
}

// A voter that loses data violates an assumption of Raft. The fault is within the model only if nothing depends on the
// lost data, because all other voters have the same data and should run.
void Nemesis::restore_old_copy() {
  if (!copy_ || disk_damaged_ || world_.scheduler().now() < copy_->due) return;
  const MachineId machine = copy_->machine;
  if (world_.member(machine).id() != copy_->member) return copy_.reset();  // the machine was replaced
  const bool harmless = world_.should_run(machine) && can_lose_any_voter() &&
                        world_.observer().voters() == copy_->voters && copy_->voters.contains(machine) &&
                        world_.observer().is_superfluous(machine);
  if (!harmless) {
    copy_->due = copy_->due + seconds(1);
    return;
  }
  record("data replaced by an old copy", machine);
  world_.member(machine).put_back(*std::exchange(copy_, std::nullopt)->disk);
  disk_damaged_ = true;
  restart_later(machine);
}

// ---- The network --------------------------------------------------------------------------------

void Nemesis::disturb_network() {
  const FaultRates& rates = world_.plan().faults;
  Network& network = world_.network();
  if (draw(rates.partition)) partition();
  if (draw(rates.stream_cut) && network.cut_random_stream()) world_.count("fault: stream cut");
  if (draw(rates.stream_stall) && network.stall_random_stream(Duration(rng_.between(1'000'000, 6'000'000'000)))) {
    world_.count("fault: stream stalled");
  }
  if (draw(rates.slow_network)) {
    world_.count("fault: slow network");
    network.set_slowness(rng_.between(2, 100));
    world_.scheduler().after(Duration(rng_.between(100'000'000, 3'000'000'000)),
                             [&network] { network.set_slowness(1); });
  }
}

void Nemesis::partition() {
  const std::vector<MachineId> members = world_.members();
  Network& network = world_.network();
  const uint64_t shape = rng_.below(4);
  std::vector<std::pair<MachineId, MachineId>> blocked;
  const MachineId one = random_member();
  for (const MachineId a : members) {
    for (const MachineId b : members) {
      if (a == b) continue;
      const bool isolates = a == one || b == one;
      if (shape == 0 && isolates) blocked.emplace_back(a, b);           // isolated in both directions
      if (shape == 1 && a == one) blocked.emplace_back(a, b);           // can receive, but not send
      if (shape == 2 && b == one) blocked.emplace_back(a, b);           // can send, but not receive
      if (shape == 3 && rng_.chance(1, 3)) blocked.emplace_back(a, b);  // random pairs, in one direction
    }
  }
  record("partition", one);
  for (const auto& [a, b] : blocked) network.block(a, b);
  world_.scheduler().after(Duration(rng_.between(50'000'000, 6'000'000'000)), [&network, blocked] {
    for (const auto& [a, b] : blocked) network.unblock(a, b);
  });
}

// ---- Clocks -------------------------------------------------------------------------------------

// Returns an offset of seconds, or in one of three cases of hours or years, like a clock that was never set.
Duration Nemesis::random_clock_offset() {
  if (!rng_.chance(1, 3)) return milliseconds(rng_.between(-8000, 8000));
  const Duration unit = rng_.chance(1, 2) ? seconds(3600) : seconds(3600) * 24 * 365;
  return unit * rng_.between(-20, 20);
}

void Nemesis::change_clock() {
  if (!draw(world_.plan().faults.clock_change)) return;
  const MachineId machine = random_member();
  record("clock changed", machine);
  Member& member = world_.member(machine);
  member.clock().set_drift(rng_.between(-kMaxDrift, kMaxDrift) * 1000);
  member.clock().set_skew(random_clock_offset());
  member.clocks_changed();
}

// ---- Administration -----------------------------------------------------------------------------

void Nemesis::administer() {
  const FaultRates& rates = world_.plan().faults;
  if (draw(rates.membership_change)) operator_.change_members();
  if (draw(rates.leader_transfer)) rng_.chance(1, 2) ? void(operator_.move_leader()) : churn_.begin_with_transfer();
  if (draw(rates.leader_churn)) churn_.begin();
  if (draw(rates.compaction)) operator_.compact();
}

void Nemesis::replace_or_remove_member() {
  const FaultRates& rates = world_.plan().faults;
  if (draw(rates.replacement)) operator_.replace_member();
  if (draw(rates.removal_in_outage)) remove_during_outage();
}

// Kills as many voters as the cluster can lose, and removes another voter at the same moment.
void Nemesis::remove_during_outage() {
  const std::set<MachineId> voters = world_.observer().voters();
  const MachineId leader = world_.leader();
  const auto serves = [this](MachineId voter) { return world_.member(voter).serving(); };
  if (!can_lose_any_voter() || voters.size() % 2 == 0) return;
  if (!std::ranges::all_of(voters, serves)) return;
  std::vector<MachineId> others(voters.begin(), voters.end());
  if (std::erase(others, leader) == 0) return;
  rng_.shuffle(std::span(others));
  const MachineId victim = others.back();
  others.resize(voters.size() / 2);
  for (const MachineId other : others) {
    record("killed before a removal", other);
    world_.member(other).kill();
    world_.scheduler().after(seconds(3), [this, other] { restart_later(other); });
  }
  operator_.remove_during_outage(victim, others);
}

// ---- Clients and strangers ----------------------------------------------------------------------

void Nemesis::reconnect_client() {
  if (!draw(world_.plan().faults.client_reconnect) || world_.workloads().empty()) return;
  auto& workload = world_.workloads()[rng_.below(world_.workloads().size())];
  world_.count("fault: client reconnects");
  if (rng_.chance(1, 4)) workload->pause(Duration(rng_.between(10'000'000, 4'000'000'000)));
  workload->reconnect();
}

// Pauses and partitions last up to 15 s, which is longer than any lease of a client.
void Nemesis::disturb_client_machines() {
  const FaultRates& rates = world_.plan().faults;
  const auto random_client = [this]() -> Workload& {
    return *world_.workloads()[rng_.below(world_.workloads().size())];
  };
  if (draw(rates.client_pause)) {
    Workload& client = random_client();
    record("client paused", client.machine());
    client.pause(Duration(rng_.between(10'000'000, 15'000'000'000)));
  }
  if (draw(rates.client_partition)) cut_off(random_client().machine());
  if (draw(rates.client_clock)) {
    Workload& client = random_client();
    record("client's clock changed", client.machine());
    client.set_drift(rng_.between(-kMaxDrift, kMaxDrift) * 1000);
  }
  if (draw(rates.client_wall_clock)) {
    Workload& client = random_client();
    record("client's wall clock changed", client.machine());
    client.set_skew(rng_.chance(1, 3) ? Duration::zero() : random_clock_offset());
  }
}

// Holds all messages of a client, or only its requests, or only the answers. In some cases the answers are late at
// first, but in time, because a client must not count on a lease for longer after a late answer.
void Nemesis::cut_off(MachineId client) {
  record("client cut off", client);
  const uint64_t shape = rng_.below(4);
  const Duration span(rng_.between(50'000'000, 15'000'000'000));
  if (shape < 3) return hold_messages(client, shape != 1, shape != 2, span);
  const Duration late(rng_.between(100'000'000, 1'200'000'000));
  hold_messages(client, false, true, late);
  world_.scheduler().after(late + milliseconds(100), [this, client, span] {
    if (!stopped_) hold_messages(client, true, true, span);
  });
}

void Nemesis::hold_messages(MachineId client, bool requests, bool answers, Duration span) {
  Network& network = world_.network();
  const std::vector<MachineId> members = world_.members();
  for (const MachineId member : members) {
    if (requests) network.block(client, member);
    if (answers) network.block(member, client);
  }
  world_.scheduler().after(span, [&network, client, members] {
    for (const MachineId member : members) {
      network.unblock(client, member);
      network.unblock(member, client);
    }
  });
}

void Nemesis::send_stranger() {
  if (!draw(world_.plan().faults.stranger)) return;
  world_.count("fault: stranger at a peer port");
  world_.strangers().visit(random_member());
}

}  // namespace witan::sim
