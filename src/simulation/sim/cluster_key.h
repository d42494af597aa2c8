// Networks of members that share a cluster key: the product's TLS code over the simulated network.
#pragma once

#include <memory>

#include "foundation/base/log.h"
#include "foundation/env/network.h"

namespace witan::sim {

enum class KeyHolder : uint8_t { Members, Stranger };

// Returns a network over `below` that connects only ends with the same key. The sizes of the encrypted streams are the
// same in each run, but their bytes are not, because OpenSSL draws its own random numbers. `below` and `log` must
// outlive the result.
std::unique_ptr<env::Network> with_cluster_key(env::Network& below, KeyHolder who, LogSink* log);

}  // namespace witan::sim
