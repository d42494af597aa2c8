#include "simulation/sim/machines/world.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>

#include "simulation/sim/datacenters/world.h"
#include "simulation/sim/machines/accidents.h"
#include "simulation/sim/machines/site.h"

namespace witan::sim::machines {
namespace {

// A founder may lose its disk just after it has founded, when the others have only promised.
void found(Site& site) {
  site.wanted = site.supervised = site.rng.chance(1, 2) ? Site::kFounders : Site::kMachines;
  if (site.rng.chance(1, 2)) site.disturb();
  const auto first_member = [&site] {
    return std::ranges::find_if(site.machines, [](const Machine& one) { return one.id() != kNoMember; });
  };
  if (site.acknowledged.empty() && site.rng.chance(1, 2) &&
      site.run_until(seconds(20), [&] { return first_member() != site.machines.end(); })) {
    site.note("fault: founder wiped");
    first_member()->wipe();
  }
  site.disturb();
  site.settle();
}

void move_all(Site& site) {
  site.note("fault: all moved");
  for (Machine& machine : site.machines) site.move(machine);
  site.disturb();
}

void wipe_one(Site& site) {
  site.note("fault: member wiped");
  Machine& machine = site.any_wanted();
  machine.wipe();
  site.disturb();
  if (site.rng.chance(2, 3)) return;
  // Both earlier members of this name may be voters in a joint change, which the other voters can complete.
  site.note("fault: replacement wiped");
  machine.wipe();
  site.disturb();
}

// The operator follows the advice, and the empty server then replaces its member.
void lose_one_directory(Site& site) {
  site.note("fault: directory lost");
  Machine& machine = site.any_wanted();
  machine.lose_directory();
  site.expect(machine, {.faulty = {machine.name()}, .conditions = {"directory_lost"}});
  machine.wipe();
}

// The list comes first, then the machines. Removed machines return on their old disks.
void resize(Site& site) {
  site.wanted = site.wanted == Site::kFounders ? Site::kMachines : Site::kFounders;
  site.note(site.wanted == Site::kFounders ? "shrunk" : "grown");
  site.supervised = Site::kMachines;
  site.disturb();
  site.settle();
  if (site.rng.chance(1, 2)) return;
  site.supervised = site.wanted;
  for (size_t i = site.wanted; i < Site::kMachines; ++i) site.machines[i].kill();
}

void start_namesake(Site& site) {
  site.note("fault: duplicate name");
  const Machine& member = site.any_wanted();
  const MemberId id = member.id();
  Machine& namesake = site.add_stranger(member.name(), 0);
  namesake.set_dns(site.present_addresses());
  namesake.start();
  site.run_for(3 * Machine::kReplaceAfter);
  if (member.id() != id || !member.members().is_voter(id))
    site.violate("namesake", member.name() + " has lost its place");
  namesake.kill();
}

// On the first day, the founders cannot tell the loss from their first start. Later they wait for the operator.
void lose_all_disks(Site& site) {
  const bool is_late = !site.is_first_day || site.rng.chance(1, 2);
  site.note(is_late ? "fault: all disks lost later" : "fault: all disks lost on the first day");
  site.is_first_day = !is_late;
  for (Machine& machine : site.machines) {
    machine.wipe();
    if (is_late) machine.age_cluster_file();
  }
  site.acknowledged.clear();
  site.begin_history(Duration::zero());
  if (!is_late) return site.disturb();
  const auto is_member = [](const Machine& one) { return one.id() != kNoMember; };
  if (site.run_until(seconds(20), [&] { return std::ranges::any_of(site.machines, is_member); })) {
    return site.violate("bootstrap", "empty servers have bootstrapped a cluster after the first day");
  }
  for (Machine& machine : site.machines) {
    machine.kill();
    machine.allow_late_bootstrap(true);
  }
  site.begin_history(node::kShortestDefaultHold);
  site.disturb();
  site.settle();
  for (Machine& machine : site.machines) machine.allow_late_bootstrap(false);
}

// Within the limit of core M15, because the founders reach the survivors. Nothing can be repaired without a quorum.
void wipe_founders(Site& site) {
  site.note("fault: all founders wiped");
  for (Machine& machine : site.machines) machine.set_dns(site.present_addresses());
  for (size_t i = 0; i < Site::kFounders; ++i) site.machines[i].wipe();
  site.run_for(seconds(20));
}

}  // namespace

Plan draw_plan(uint64_t seed) {
  Plan plan = datacenters::draw_plan(seed);
  plan.members = 3;
  plan.faults = {};
  return plan;
}

World::World(const Plan& plan) : site_(std::make_unique<Site>(plan)) {}
World::~World() = default;

Verdict World::run() {
  constexpr int kEpisodes = 6;
  constexpr std::array kChoices = {
      move_all,           wipe_one,      lose_one_directory, resize,           resize,
      start_namesake,     clone_all,     clone_in_isolation, rehearse_restore, return_old_majority,
      recover_by_mistake, lose_all_disks};
  Site& site = *site_;
  const Instant begin = site.scheduler.now();
  found(site);
  for (int episode = 0; episode < kEpisodes && site.verdict.violations.empty(); ++episode) {
    kChoices[site.rng.below(kChoices.size())](site);
    site.settle();
  }
  if (site.wanted == Site::kMachines) wipe_founders(site);
  site.verdict.counts["calls"] = site.acknowledged.size();
  site.verdict.virtual_time = site.scheduler.now() - begin;
  site.verdict.events = site.scheduler.events();
  site.verdict.hash = site.scheduler.hash();
  return site.verdict;
}

Scheduler& World::scheduler() { return site_->scheduler; }
Journal& World::journal() { return site_->journal; }

}  // namespace witan::sim::machines
