// The clients of a world with access control. They record in an AccessRecord.
#pragma once

#include <memory>
#include <string>

#include "simulation/sim/workload.h"

namespace witan::sim {

class World;

// Creates the first users and roles, switches access control on, and returns a token of root. Requires that the members
// serve and that no fault has begun. Callers without credentials keep the keys of make_kv_client().
std::string set_up_access(World& world, Channel& channel);

// Changes users, passwords, roles and grants at random. Its channel needs the token of root.
std::unique_ptr<Workload> make_administrator(Context context, MachineId machine, int number, History& history, Rng rng);
// Logs in as a random user, and then either watches, or reads and writes, whether it has the right or not.
std::unique_ptr<Workload> make_guest(Context context, MachineId machine, int number, History& history, Rng rng);
// Does both through ZooKeeper's API; all other clients use etcd's.
std::unique_ptr<Workload> make_zookeeper_guest(Context context, MachineId machine, int number, History& history,
                                               Rng rng);

}  // namespace witan::sim
