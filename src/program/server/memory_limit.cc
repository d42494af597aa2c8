#include "program/server/memory_limit.h"

#include <algorithm>
#include <optional>

#include "foundation/os/memory.h"
#include "services/status/rules.h"

namespace witan::server {

void report_memory_limit(int64_t quota, env::Metrics& metrics, env::Loop& loop, const Logger& log) {
  metrics.add(loop, [quota](env::MetricPage& page) {
    constexpr env::Metric kOwn{"witan_own_quota_bytes", env::MetricKind::Gauge,
                               "The memory quota that applies when this member leads; 0: there is none."};
    page.add(kOwn, static_cast<double>(std::max<int64_t>(quota, 0)));
  });
  const std::optional<os::MemoryLimit> limit = os::process_memory_limit();
  if (!limit) return;
  metrics.add(loop, [bytes = limit->bytes](env::MetricPage& page) {
    constexpr env::Metric kLimit{"witan_process_memory_limit_bytes", env::MetricKind::Gauge,
                                 "The lowest of ulimit -v, ulimit -d and memory.high, if below the available memory."};
    page.add(kLimit, static_cast<double>(bytes));
  });
  if (health::fits_into(quota, static_cast<int64_t>(limit->bytes))) return;
  log.warn(
      "this process may use only {} MiB of {}, which its data can outgrow: raise that limit, or set --memory-quota to "
      "at most {}MiB",
      limit->bytes >> 20, limit->name, limit->bytes >> 21);
}

}  // namespace witan::server
