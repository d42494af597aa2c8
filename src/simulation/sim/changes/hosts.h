// The processes of a Fleet: the operator's, and one for each host of a program.
#pragma once

#include <memory>

#include "simulation/sim/workload.h"

namespace witan::sim::changes {

// The first process of a world is the operator's.
std::unique_ptr<Workload> make_process(Context context, MachineId machine, int number, History& history, Rng rng);

}  // namespace witan::sim::changes
