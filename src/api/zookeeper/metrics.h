// Gauges and counters of `mntr` and of the AdminServer's `monitor`, with ZooKeeper's names.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "api/zookeeper/operators.h"
#include "foundation/env/metrics.h"

namespace witan::api::zookeeper {

struct Metric {
  std::string_view name;  // "znode_count"; mntr puts zk_ before it
  std::variant<std::string, int64_t, double> value;
};

// Returns the metrics that this server measures, in the order of ZooKeeper's mntr.
std::vector<Metric> metrics(const ServerInfo& info, const Report& report);

// Adds one loop's numbers to the metrics of the process, under the names witan_zookeeper_*.
void measure(const ServerStatistics& statistics, env::MetricPage& page);

// Formats a double as Java does, rounded to four digits after the point: "0.0", "1.0185".
std::string java_double(double value);

}  // namespace witan::api::zookeeper
