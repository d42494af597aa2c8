#include "simulation/sim/machines/accidents.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::sim::machines {
namespace {

using MachineGroup = std::vector<Machine*>;

// Longer than the checks of a start, with a repeated connection or an election before them.
constexpr Duration kTimeToNotice = seconds(15);

void set_reachable(Site& site, MachineId one, MachineId other, bool is_reachable) {
  if (one == other) return;
  for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)})
    is_reachable ? site.network.unblock(from, to) : site.network.block(from, to);
}

void isolate(Site& site, const Machine& machine) {
  for (MachineId other = 1; other <= Site::kLastAddress; ++other) set_reachable(site, machine.address(), other, false);
}

// The wanted machines, beginning with a random one.
MachineGroup members_in_turn(Site& site) {
  MachineGroup group;
  const size_t first = site.rng.below(site.wanted);
  for (size_t i = 0; i < site.wanted; ++i) group.push_back(&site.machines[(first + i) % site.wanted]);
  return group;
}

// Supervises `group` until all of its machines wait, with `word` in their reason. Returns false if they do not.
bool all_wait_for(Site& site, const MachineGroup& group, const char* word) {
  return site.run_until(kTimeToNotice, [&] {
    for (Machine* const machine : group) {
      if (!machine->runs()) machine->start();
    }
    return std::ranges::all_of(group, [&](const Machine* machine) { return machine->obstacle().contains(word); });
  });
}

// Each member must return with its id and serve again. `clones` restart while the member is down, which is their best
// chance to take its place.
void restart_in_turn(Site& site, const MachineGroup& members, const MachineGroup& clones, const char* rule) {
  const size_t supervised = std::exchange(site.supervised, 0);
  for (Machine* const member : members) {
    const MemberId id = member->id();
    member->kill();
    for (Machine* const clone : clones) {
      clone->lose_power();
      clone->start();
    }
    site.run_for(milliseconds(site.rng.between(100, 6000)));
    member->start();
    const size_t earlier = site.acknowledged.size();
    const auto is_back = [&] {
      return member->id() == id && site.acknowledged.size() > earlier && member->has(site.acknowledged.back());
    };
    if (!site.run_until(2 * kTimeToNotice, is_back))
      site.violate(rule, fmt::format("{} does not return after a restart: {}", member->name(), member->obstacle()));
  }
  site.supervised = supervised;
}

// The clone keeps the seeds of production, or has others, which lead nowhere.
Machine& make_clone(Site& site, const Machine& original, size_t number) {
  Machine& clone = site.add_stranger(original.name(), number);
  clone.copy_disk_of(original);
  if (site.rng.chance(1, 2)) clone.set_dns(site.present_addresses());
  return clone;
}

void live_beside(Site& site, const MachineGroup& clones) {
  if (!all_wait_for(site, clones, "is a copy")) site.violate("copy", "a clone is not marked");
  site.settle();
  restart_in_turn(site, members_in_turn(site), clones, "copy");
  site.disturb();
  for (Machine* const clone : clones) {
    if (clone->has_served()) site.violate("copy", fmt::format("the clone of {} has served", clone->name()));
    clone->kill();
  }
}

}  // namespace

void clone_all(Site& site) {
  site.note("fault: all cloned");
  site.run_for(seconds(1));  // so that the disks have the present addresses
  site.partition();
  MachineGroup clones;
  for (const Machine* const original : members_in_turn(site)) {
    clones.push_back(&make_clone(site, *original, clones.size()));
    const MachineId drawn = site.any_wanted().address();
    const MachineId witness = site.network.blocked(drawn, original->address()) ? original->address() : drawn;
    set_reachable(site, clones.back()->address(), witness, true);
  }
  site.run_for(milliseconds(site.rng.between(0, 5000)));
  live_beside(site, clones);
}

void clone_in_isolation(Site& site) {
  site.note("fault: cloned in isolation");
  site.run_for(seconds(1));
  Machine& clone = make_clone(site, site.any_wanted(), 0);
  isolate(site, clone);
  clone.start();
  site.run_for(milliseconds(site.rng.between(0, 8000)));
  site.network.unblock_all();
  live_beside(site, {&clone});
}

void rehearse_restore(Site& site) {
  site.note("fault: drill");
  const char* const prefix = site.rng.chance(2, 3) ? "m" : "drill";
  MachineGroup drill;
  for (size_t i = 0; i < Site::kFounders; ++i) {
    Machine& server = *drill.emplace_back(&site.add_stranger(fmt::format("{}{}", prefix, i + 1), i));
    server.set_restores();
    server.set_dns(site.present_addresses());
    server.start();
  }
  // A silent member invites the empty server of its name to replace it.
  isolate(site, site.any_wanted());
  site.run_for(2 * Machine::kReplaceAfter);
  site.disturb();
  for (Machine* const server : drill) {
    if (server->id() != kNoMember) site.violate("drill", fmt::format("{} of the drill has joined", server->name()));
    server->kill();
  }
}

// With five members, one keeps running in the old cluster, because the operator has forgotten it.
void return_old_majority(Site& site) {
  site.note("fault: old majority returned");
  const size_t supervised = std::exchange(site.supervised, 0);
  const MachineGroup members = members_in_turn(site);
  Machine& survivor = *members.back();
  const MachineGroup lost(members.begin(), members.begin() + static_cast<ptrdiff_t>(site.wanted / 2 + 1));
  for (Machine* const machine : lost) machine->lose_power();
  site.run_for(milliseconds(site.rng.between(1000, 8000)));
  std::erase_if(site.acknowledged, [&](const std::string& key) { return !survivor.has(key); });
  site.cluster = survivor.recover();
  site.begin_history(node::kShortestDefaultHold);
  survivor.start();
  site.run_for(seconds(3));

  site.partition();
  const bool network_is_late = site.rng.chance(1, 2);
  for (Machine* const machine : lost) {
    network_is_late ? isolate(site, *machine) : set_reachable(site, machine->address(), survivor.address(), true);
    machine->start();
  }
  site.run_for(milliseconds(site.rng.between(0, 6000)));
  site.network.unblock_all();
  // A member whose fellows have yielded first gets no vote, and stays without a leader. Its next start tells it why.
  site.run_for(seconds(6));
  for (Machine* const machine : lost) machine->kill();
  if (!all_wait_for(site, lost, "has replaced"))
    site.violate("successor", "a member of the old majority does not yield");
  survivor.kill();
  site.run_for(seconds(6));
  for (Machine* const machine : lost) machine->lose_power();
  if (!all_wait_for(site, lost, "has replaced"))
    site.violate("successor", "a member of the old majority forgets its successor at a restart");

  // The operator follows the advice. Removed servers have data of the old cluster too.
  survivor.start();
  site.run_for(seconds(3));
  for (Machine& machine : site.machines) {
    machine.set_dns(site.present_addresses());
    if (&machine != &survivor) machine.wipe();
  }
  site.supervised = supervised;
}

void recover_by_mistake(Site& site) {
  site.note("fault: mistaken recovery");
  MachineGroup members = members_in_turn(site);
  Machine& recovered = *members.back();
  members.pop_back();
  site.shunned = &recovered;
  recovered.restart_as_survivor(site.cluster);
  if (!site.run_until(kTimeToNotice, [&] { return recovered.has_rejected_recovery(); }))
    site.violate("successor", "--recover has started a second cluster beside the majority");
  recovered.recover();
  recovered.start();
  // As after a restore at another site, the name may lead only to the new cluster. It changes before the long pause, so
  // that the new cluster has forgotten what it saw at its former seeds when it is asked.
  if (site.rng.chance(1, 2)) site.sole_seed = &recovered;
  for (Machine& machine : site.machines) machine.set_dns(site.present_addresses());
  site.run_for(node::kShortestDefaultHold + seconds(8));
  site.expect(recovered, {.conditions = {"two_clusters"}});
  site.expect(*members.front(), {.faulty = {recovered.name()}, .conditions = {"two_clusters"}});
  site.sole_seed = nullptr;
  for (Machine& machine : site.machines) machine.set_dns(site.present_addresses());
  restart_in_turn(site, members, {}, "successor");
  recovered.wipe();
  site.shunned = nullptr;
}

}  // namespace witan::sim::machines
