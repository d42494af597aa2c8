// Says for each setting of a member whether it is the member's own, or must agree among the members (core G8).
#pragma once

#include <optional>
#include <string_view>

#include "foundation/env/metrics.h"
#include "program/settings/config.h"

namespace witan::config {

enum class Scope : uint8_t { Own, Cluster };
// Nothing for a setting that has no mark.
std::optional<Scope> scope_of(std::string_view setting);

// The values of the cluster's settings, which `witan status` and an alert compare. They contain no secret.
env::MetricPage shared_settings_of(const Config& config);
// For a setting whose value changes while the member runs.
void add_shared_setting(env::MetricPage& page, std::string_view setting, std::string_view value);

}  // namespace witan::config
