// World: two linked datacenters with agents and proxies, whose tokens, roles and intentions change during faults. As in
// sim::World, a seed determines all events. simulation/verify/datacenters/rights.h has the rules.
#pragma once

#include <cstdint>
#include <memory>

#include "simulation/sim/world.h"

namespace witan::sim::datacenters {

// Plan::members is the size of the primary.
Plan draw_plan(uint64_t seed);

class World {
 public:
  explicit World(const Plan& plan);
  ~World();

  // Runs all phases: set-up, faults, healing and checks. May be called once.
  Verdict run();
  Scheduler& scheduler();
  Journal& journal();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::sim::datacenters
