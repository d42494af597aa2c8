// Collects the facts about a simulated cluster, as `witan status` does for an operator who reaches every machine.
#pragma once

#include <span>
#include <string>

#include "core/node/client.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "services/status/cluster_status.h"

namespace witan::sim {

// The running member of a machine. All pointers are null if there is none.
struct Examinee {
  env::Loop* loop = nullptr;  // of `client`
  node::Client* client = nullptr;
  const env::Metrics* metrics = nullptr;
};

// Lets the world run for that long.
using RunFor = Function<void(Duration)>;

// Takes at most two seconds of the world's time. The cluster is that of the first examinee that answers.
health::ClusterStatus examine(std::span<const Examinee> examinees, RunFor& run_for);

}  // namespace witan::sim
