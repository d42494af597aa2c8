// Counts: request and connection counters of one API loop, for /metrics.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "foundation/env/metrics.h"
#include "foundation/wire/grpc.h"

namespace witan::api::etcd {

struct Method;

class Counts {
 public:
  Counts();

  // Counts a new call. Returns a number for ended(), which is never 0.
  uint32_t started(const Method& method, Instant now);
  void ended(uint32_t call, wire::GrpcStatus status, Instant now);

  uint64_t bytes_received = 0;  // sizes of received messages
  uint64_t bytes_sent = 0;
  uint64_t connections = 0;  // accepted
  uint64_t refused = 0;      // connections closed at once because of the limit
  uint64_t healthy = 0;      // successful requests to /health, /livez and /readyz
  uint64_t unhealthy = 0;
  env::HotList clients;  // counts messages

  void measure(env::MetricPage& page, Instant now) const;

 private:
  static constexpr size_t kStatuses = 17;  // number of gRPC status codes
  struct Calls {
    uint64_t started = 0;
    std::array<uint64_t, kStatuses> ended{};
    env::DurationHistogram times;
  };
  struct Open {
    uint32_t method = 0;  // index in methods()
    Instant started;
  };
  std::vector<Calls> calls_;  // by index in methods()
  std::vector<Open> open_;    // by the number of the call, minus 1
  std::vector<uint32_t> free_numbers_;
};

}  // namespace witan::api::etcd
