// A limit of the process's memory that the default quota ignores. `witan status` compares that limit with the quota.
#pragma once

#include <cstdint>

#include "foundation/base/log.h"
#include "foundation/env/metrics.h"

namespace witan::server {

// Adds the limit to `metrics` on `loop`, and logs a warning if `quota` does not fit. Does nothing without a limit.
void report_memory_limit(int64_t quota, env::Metrics& metrics, env::Loop& loop, const Logger& log);

}  // namespace witan::server
