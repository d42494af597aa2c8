#include "services/proxy/traffic.h"

#include <array>

#include <fmt/format.h>

namespace witan::proxy {
namespace {

struct TrafficMetric {
  env::Metric metric;
  uint64_t TrafficCounts::* count;
};

using enum env::MetricKind;
constexpr std::array<TrafficMetric, 7> kTrafficMetrics = {{
    {{"witan_proxy_connections_total", Counter, "Connections that were carried."}, &TrafficCounts::connections},
    {{"witan_proxy_open_connections", Gauge, "Connections that are being carried."}, &TrafficCounts::open},
    {{"witan_proxy_request_bytes_total", Counter, "Bytes from the side that has connected."},
     &TrafficCounts::bytes_from_client},
    {{"witan_proxy_response_bytes_total", Counter, "Bytes to the side that has connected."},
     &TrafficCounts::bytes_to_client},
    {{"witan_proxy_denials_total", Counter, "Connections that the intentions have denied."}, &TrafficCounts::denials},
    {{"witan_proxy_failed_dials_total", Counter, "Failed attempts to reach an instance or the local service."},
     &TrafficCounts::failed_dials},
    {{"witan_proxy_failed_connections_total", Counter, "Connections that were neither carried nor denied."},
     &TrafficCounts::failed_connections},
}};

}  // namespace

TrafficCounts& Traffic::of(Direction direction, const std::string& service) {
  const bool has_room = counts_.size() < kMostServices || counts_.contains({direction, service});
  return counts_[{direction, has_room ? service : "other"}];
}

void Traffic::measure(env::MetricPage& page) const {
  for (const auto& [key, counts] : counts_) {
    const std::string labels = fmt::format(R"(direction="{}",service="{}")", key.first == Direction::Out ? "out" : "in",
                                           env::label_value(key.second));
    for (const TrafficMetric& one : kTrafficMetrics)
      page.add(one.metric, static_cast<double>(counts.*one.count), labels);
  }
}

}  // namespace witan::proxy
