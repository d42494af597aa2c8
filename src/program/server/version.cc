#include "program/server/version.h"

#include <fmt/format.h>

#include "core/store/feature_level.h"

namespace witan::server {

std::string version_text() {
  return fmt::format("witan {}\ncommit {}\nfeature level {}\n", kVersion, kCommit, store::kFeatureLevel);
}

std::string version_json() {
  return fmt::format(R"({{"version":"{}","commit":"{}","feature_level":{}}})", kVersion, kCommit,
                     store::kFeatureLevel) +
         '\n';
}

void measure_version(env::MetricPage& page) {
  static constexpr env::Metric kBuild{"witan_build_info", env::MetricKind::Gauge,
                                      "Always 1. The labels name the program of this member."};
  page.add(kBuild, 1, fmt::format(R"(version="{}",commit="{}")", kVersion, kCommit));
}

}  // namespace witan::server
