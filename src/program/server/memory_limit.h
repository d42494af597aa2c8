// The limits of this member's memory that `witan status` compares: its own quota, and a limit of the process that the
// default quota ignores.
#pragma once

#include <cstdint>

#include "foundation/base/log.h"
#include "foundation/env/metrics.h"

namespace witan::server {

// Adds both to `metrics` on `loop`, and logs a warning if `quota` does not fit into the limit of the process.
void report_memory_limit(int64_t quota, env::Metrics& metrics, env::Loop& loop, const Logger& log);

}  // namespace witan::server
