// World: three or five voters, of which a majority stays sound, while the others get faults that do not end. Probes of
// every kind of client must be served while the faults last (core G1, simulation/verify/progress.h). The verdict must
// name the faulty members (core G7). The usual clients of sim::World work meanwhile, and all its checkers run at the
// end.
#pragma once

#include <cstdint>
#include <memory>

#include "simulation/sim/journal.h"
#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::lasting {

Plan draw_plan(uint64_t seed);

class World {
 public:
  explicit World(const Plan& plan);
  ~World();

  // May be called once.
  Verdict run();
  Scheduler& scheduler();
  Journal& journal();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::sim::lasting
