// The settings of a client agent's guard (docs/learn/guard.md).
#pragma once

#include <span>

#include "program/settings/config.h"

namespace witan::config {

// Each setting requires Config::client_agent.
std::span<const Setting> guard_settings();

}  // namespace witan::config
