// SpareKeeper: the provider of machines in a world with spares. It starts a new spare when there is none, and sometimes
// destroys a voter. It sends no request, so all changes of the members are those of the leader (core M12).
#pragma once

#include <cstddef>
#include <string>
#include "foundation/base/rng.h"
#include "simulation/sim/member.h"

namespace witan::sim {

class World;

class SpareKeeper {
 public:
  // Begins to act. `world` must outlive the keeper.
  SpareKeeper(World& world, Rng rng);

  // Destroys no further voter.
  void end_faults() { has_faults_ = false; }
  // Describes what the cluster has not repaired yet; "" if it has all voters and a spare.
  std::string unfinished() const;

 private:
  void tick();
  // Takes the machines out of the world that the cluster has removed.
  void retire_replaced();
  // The machines that should run and have no vote.
  size_t spares() const;

  World& world_;
  Rng rng_;
  bool has_faults_ = true;
  MachineId destroyed_ = 0;  // a voter that is dead for good, and not replaced yet
};

}  // namespace witan::sim
