// The metric witan_condition: the table of conditions, applied by a member to its own metrics.
#pragma once

#include "foundation/base/log.h"
#include "foundation/env/metrics.h"

namespace witan::health {

// Adds the lasting warnings of `log`, and then the conditions, to the complete page of a member. May run on any thread.
void add_own_conditions(const Logger& log, env::MetricPage& page);

}  // namespace witan::health
