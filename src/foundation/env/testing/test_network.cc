#include "foundation/env/testing/test_network.h"

#include <limits>

namespace witan::env::testing {
namespace {

constexpr NetworkOptions kExactNetwork{.least_delay = milliseconds(1),
                                       .most_delay = milliseconds(1),
                                       .late_per_mille = 0,
                                       .buffer_bytes = std::numeric_limits<size_t>::max(),
                                       .largest_chunk = std::numeric_limits<size_t>::max(),
                                       .random_chunks = false};

}  // namespace

TestNetwork::TestNetwork(TestLoop& loop, uint64_t seed)
    : network_(loop.make<testing::Network>(loop.scheduler, Rng(seed), kExactNetwork)), machine_(network_.at(1)) {}

}  // namespace witan::env::testing
