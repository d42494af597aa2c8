#include "simulation/sim/spare_keeper.h"

#include <fmt/format.h>
#include <utility>
#include <vector>
#include "simulation/sim/world.h"

namespace witan::sim {

SpareKeeper::SpareKeeper(World& world, Rng rng) : world_(world), rng_(rng) { tick(); }

size_t SpareKeeper::spares() const {
  return world_.members().size() + (destroyed_ != 0 ? 1 : 0) - world_.plan().members;
}

void SpareKeeper::tick() {
  world_.scheduler().after(milliseconds(200), [this] { tick(); });
  retire_replaced();
  if (spares() == 0) {
    const MachineId machine = world_.add_machine();
    world_.journal().note(fmt::format("m{} joins as a spare", machine));
    world_.update_endpoints();
    world_.member(machine).start();
  }
  const std::vector<MachineId> members = world_.members();
  const MachineId victim = members[rng_.below(members.size())];
  if (!has_faults_ || destroyed_ != 0 || !world_.observer().voters().contains(victim) || !rng_.chance(1, 25)) return;
  world_.count("fault: voter destroyed");
  world_.journal().note(fmt::format("m{} is destroyed", victim));
  destroyed_ = victim;
  world_.stop_for_good(victim);
}

void SpareKeeper::retire_replaced() {
  for (const MemberId id : world_.observer().departed()) {
    const MachineId machine = world_.machine_of(id.value);
    if (machine != destroyed_ && !world_.should_run(machine)) continue;
    world_.count("fault: voter replaced by a spare");
    world_.journal().note(fmt::format("m{} was replaced", machine));
    if (machine == destroyed_) {
      destroyed_ = 0;
    } else {
      world_.leave_running(machine);
    }
  }
}

std::string SpareKeeper::unfinished() const {
  if (destroyed_ != 0) return fmt::format("no spare has replaced m{}", destroyed_);
  const size_t voters = world_.observer().voters().size();
  return voters == world_.plan().members ? "" : fmt::format("the cluster has {} voters", voters);
}

}  // namespace witan::sim
