// The metric that every API has for the time of its requests.
#pragma once

#include <string_view>

#include <fmt/format.h>

#include "foundation/env/metrics.h"

namespace witan::api {

inline void add_request_times(env::MetricPage& page, std::string_view api, std::string_view operation,
                              const env::DurationHistogram& times) {
  constexpr env::Metric kTimes{"witan_request_duration_seconds", env::MetricKind::Histogram,
                               "Time from a request to its answer, without requests that wait for a change or a lock."};
  page.add(kTimes, times, fmt::format(R"(api="{}",operation="{}")", api, operation));
}

}  // namespace witan::api
