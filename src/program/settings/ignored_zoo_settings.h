// Settings of zoo.cfg that exist in ZooKeeper but have no effect in Witan.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

namespace witan::config {

// The reason why the setting has no effect; empty for a tuning parameter that is not needed. Returns nullopt if
// ZooKeeper has no such setting, or if apply_zoo_setting() reads it.
std::optional<std::string_view> why_ignored(std::string_view name);

// The names of the settings with a reason in why_ignored(). A name that ends with '.' or '_' is a prefix.
std::vector<std::string_view> ignored_zoo_settings();

}  // namespace witan::config
