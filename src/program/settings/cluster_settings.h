// The settings of `witan serve --cluster`, and the defaults that a cluster file brings.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "program/settings/config.h"
#include "program/settings/sources.h"

namespace witan::config {

std::span<const Setting> cluster_settings();

// A cluster file changes only defaults, so the settings are read twice. Reads the cluster file that the first reading,
// `given`, has named, and returns the defaults for the second reading. `given.name` is empty unless a setting has it.
Result<Config> defaults_with_cluster_file(const Config& given, const ConfigSources& sources);
// After the second reading: sets the advertised addresses, the keys and the certificates that no setting has named.
Result<> complete_from_cluster_file(Config& config, const ConfigSources& sources);
// Refuses the settings that would have no effect without a cluster file.
Result<> check_cluster_settings(Config& config);

// Returns the address at which the machines of `others` can reach this one: that of the route to them, or else that of
// the default route, or else the only one. Loopback only if all of `others` are loopback. Error: Invalid.
Result<std::string> choose_own_address(const std::vector<env::Address>& others, const ConfigSources& sources);
// Parses the host of --advertise or --bind.
Parsed<void> set_own_host(std::string& into, std::string_view text);

}  // namespace witan::config
