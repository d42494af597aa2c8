// World: machines with one cluster file, which found a cluster, move, lose disks, grow and shrink, under crashes,
// partitions and stale DNS. No operator types a command. As in sim::World, a seed determines all events.
//
//   rule         a violation is
//   one-cluster  a write that a second cluster has acknowledged
//   kept         an acknowledged write that a member lacks after the faults
//   namesake     a member that answers, and is replaced by an empty server of its name
//   repaired     a process that fails, or voters other than the wanted machines two minutes after the faults
#pragma once

#include <cstdint>
#include <memory>

#include "simulation/sim/world.h"

namespace witan::sim::machines {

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

}  // namespace witan::sim::machines
