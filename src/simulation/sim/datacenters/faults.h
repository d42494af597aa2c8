// Faults: injects faults into a Deployment. The rates for members and streams are those of the plan.
#pragma once

#include <string>
#include <vector>

#include "simulation/sim/datacenters/deployment.h"

namespace witan::sim::datacenters {

class Faults {
 public:
  static constexpr Duration kTick = milliseconds(100);
  static constexpr Duration kLongestPartition = seconds(20);

  explicit Faults(Deployment& deployment) : deployment_(deployment), rng_(deployment.rng.next()) {}

  // Injects the faults of one kTick.
  void tick();
  // Ends all partitions, stalls and pauses.
  void heal();

 private:
  using Group = std::vector<MachineId>;

  // True at random, on average `rate` times in 100 seconds.
  bool draw(int rate);
  // As draw(), and notes the fault.
  bool strikes(int rate, const std::string& fault, MachineId machine);
  void disturb_member(Site& site);
  void disturb_hosts(const Site& site);
  void disturb_network();
  void back_up_or_restore();
  // Separates two groups for a while. The network either holds their messages or refuses their connections.
  void separate(const Group& left, const Group& right);

  Deployment& deployment_;
  Rng rng_;
};

}  // namespace witan::sim::datacenters
