// World: a cluster that is restored or recovered, once or twice, while clients of all APIs and of the library keep
// running. As in sim::World, a seed determines all events. The rules depend on the kind of the restore:
//
//   rule        a violation is                                         holds after
//   one-holder  two clients that count on the same lock                default options; for ZooKeeper's connected
//                                                                      clients after any restore with a jump
//   tokens      a fencing token that is not above all earlier ones     any restore with a jump
//   noticed     a follower that keeps a value which was taken back     the same; for the library after any restore
//   settled     a lock that no client can take any more                default options
#pragma once

#include <cstdint>
#include <memory>

#include "simulation/sim/world.h"

namespace witan::sim::restores {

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

}  // namespace witan::sim::restores
