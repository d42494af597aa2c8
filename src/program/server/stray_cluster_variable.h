// check_stray_cluster_variable(): tells an unrelated WITAN_CLUSTER from the name of a cluster file that is missing.
#pragma once

#include "foundation/base/result.h"
#include "program/settings/config.h"

namespace witan::server {

// Fails if the variable names no file, and the member may depend on a cluster file for its security.
Result<> check_stray_cluster_variable(const config::Config& config);

}  // namespace witan::server
