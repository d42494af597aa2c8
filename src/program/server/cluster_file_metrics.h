// The metrics from which `witan status` and the console learn which cluster file a member has started with.
#pragma once

#include "foundation/env/metrics.h"
#include "program/settings/config.h"

namespace witan::server {

// The values never change, because a member reads the file only once. The page is empty without a cluster file.
env::MetricPage cluster_file_metrics(const config::Config& config);

}  // namespace witan::server
