// The version of this program, for `witan version`, the log and /metrics.
#pragma once

#include <string>

#include "foundation/env/metrics.h"

namespace witan::server {

// Defined by the build (cmake/commit.cmake). The commit is "unknown" if the sources are no git checkout.
extern const char* const kVersion;
extern const char* const kCommit;

// Version, commit and the highest supported feature level, in complete lines.
std::string version_text();
std::string version_json();
// Adds witan_build_info.
void measure_version(env::MetricPage& page);

}  // namespace witan::server
