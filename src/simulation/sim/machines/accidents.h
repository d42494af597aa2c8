// Episodes in which ordinary acts of operators bring further servers with the cluster's key to a site. Each begins with
// a settled site, and stays within the limits of core M19 to M21.
#pragma once

#include "simulation/sim/machines/site.h"

namespace witan::sim::machines {

// Snapshots of all members start under a partition, in which each clone reaches some member on its original's side.
void clone_all(Site& site);
// One clone starts without a network, and reaches the members only later.
void clone_in_isolation(Site& site);
// Empty servers start with the cluster file and --restore-from.
void rehearse_restore(Site& site);
// A majority loses power, a survivor is recovered, and the majority starts again with its disks.
void return_old_majority(Site& site);
// --recover fails because the other members serve. The member is then recovered offline, and the others restart one
// after the other.
void recover_by_mistake(Site& site);

}  // namespace witan::sim::machines
