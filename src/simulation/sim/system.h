// The simulated system of env/testing, under the names that this module uses.
#pragma once

#include "foundation/env/testing/loop.h"
#include "foundation/env/testing/network.h"
#include "foundation/env/testing/scheduler.h"

namespace witan::sim {

using env::testing::Clock;
using env::testing::DiskPace;
using env::testing::Loop;
using env::testing::MachineId;
using env::testing::Network;
using env::testing::NetworkOptions;
using env::testing::Pause;
using env::testing::Scheduler;
using env::testing::Worker;

}  // namespace witan::sim
