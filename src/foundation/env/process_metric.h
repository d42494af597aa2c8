// The metric in which a member counts the agents, proxies, archivers and mirrors that need attention.
#pragma once

#include <cstddef>
#include <string_view>

#include <fmt/format.h>

#include "foundation/env/metrics.h"

namespace witan::env {

struct TroubledProcesses {
  size_t silent = 0;   // should report, and do not
  size_t warning = 0;  // report a lasting warning
};

inline void add_processes(MetricPage& page, std::string_view kind, TroubledProcesses count) {
  constexpr Metric kProcesses{"witan_processes", MetricKind::Gauge,
                              "Agents, proxies, archivers and mirrors by `kind`, whose `state` is silent or warning."};
  page.add(kProcesses, static_cast<double>(count.silent), fmt::format(R"(kind="{}",state="silent")", kind));
  page.add(kProcesses, static_cast<double>(count.warning), fmt::format(R"(kind="{}",state="warning")", kind));
}

}  // namespace witan::env
