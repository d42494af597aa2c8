// World: machines with one cluster file, which found a cluster, move, lose disks, grow and shrink, under crashes,
// partitions and stale DNS. Operators also cause the accidents of accidents.h.
// As in sim::World, a seed determines all events.
//
//   rule         a violation is
//   one-cluster  a write that a second cluster has acknowledged
//   kept         an acknowledged write that a member lacks after the faults
//   tokens       a write of a new history whose revision is not above all earlier ones
//   hold         a write within a minute after a recovery or a late bootstrap
//   bootstrap    an empty cluster that servers make by default after the first day of their cluster file
//   namesake     a member that answers, and is replaced by an empty server of its name
//   copy         a clone that serves or stays unmarked, or a member that loses its place beside clones
//   drill        a server of a drill that joins the cluster
//   successor    a member that does not yield to its successor, or that yields to a mistaken recovery
//   repaired     a process that fails, or voters other than the wanted machines two minutes after the faults
#pragma once

#include <cstdint>
#include <memory>

#include "simulation/sim/world.h"

namespace witan::sim::machines {

Plan draw_plan(uint64_t seed);

class Site;

class World {
 public:
  explicit World(const Plan& plan);
  ~World();

  // May be called once.
  Verdict run();
  Scheduler& scheduler();
  Journal& journal();

 private:
  std::unique_ptr<Site> site_;
};

}  // namespace witan::sim::machines
