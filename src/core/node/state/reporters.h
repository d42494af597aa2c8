// Counts the archives and copies whose process is silent or fails, by the keys that client::Reporter writes.
#pragma once

#include <cstdint>

#include "core/store/store.h"
#include "foundation/env/metrics.h"

namespace witan::node {

void measure_reporters(env::MetricPage& page, const store::Store& store, uint64_t cluster_id);

}  // namespace witan::node
