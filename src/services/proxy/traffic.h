// Traffic: the counters of one proxy, by direction and by the service at the other end.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "foundation/env/metrics.h"

namespace witan::proxy {

// Out: from a local program to an upstream. In: from another proxy to the local service.
enum class Direction : uint8_t { Out, In };

struct TrafficCounts {
  uint64_t connections = 0;  // that were carried
  uint64_t open = 0;
  uint64_t bytes_from_client = 0;
  uint64_t bytes_to_client = 0;
  uint64_t denials = 0;
  uint64_t failed_dials = 0;
  uint64_t failed_connections = 0;  // that were neither carried nor denied
};

class Traffic {
 public:
  // Further services share the name "other", because a wildcard intention admits any number of them.
  static constexpr size_t kMostServices = 1000;

  // The reference is valid as long as this object.
  TrafficCounts& of(Direction direction, const std::string& service);
  void measure(env::MetricPage& page) const;

 private:
  std::map<std::pair<Direction, std::string>, TrafficCounts> counts_;
};

}  // namespace witan::proxy
