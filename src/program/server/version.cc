#include "program/server/version.h"

#include <fmt/format.h>

#include "core/store/feature_level.h"
#include "foundation/wire/json_object.h"

namespace witan::server {

std::string version_text() {
  return fmt::format("witan {}\ncommit {}\nfeature level {}\n", kVersion, kCommit, store::kFeatureLevel);
}

std::string version_json() {
  wire::JsonObject out;
  return out.field("version", kVersion).field("commit", kCommit).field("feature_level", store::kFeatureLevel).line();
}

void measure_version(env::MetricPage& page) {
  static constexpr env::Metric kBuild{"witan_build_info", env::MetricKind::Gauge,
                                      "Always 1. The labels name the program of this member."};
  page.add(kBuild, 1, fmt::format(R"(version="{}",commit="{}")", kVersion, kCommit));
}

}  // namespace witan::server
