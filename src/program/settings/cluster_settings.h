// The settings of `witan serve --cluster FILE`.
//
// `witan init` writes one *cluster file* for all servers (cluster_file.h). The file has the peer addresses to contact
// (the *seeds*), the cluster keys and a certificate authority. Each server derives its name, addresses and TLS settings
// from the file and from its machine. An *adopted* cluster existed before its file, and keeps its ports and their TLS.
//
// Explicit settings override the derived ones, but the path of the file is itself a setting. So there are four steps:
//  1. The caller reads the settings, to find the file.
//  2. defaults_with_cluster_file() derives new defaults.
//  3. The caller reads the settings again, over these defaults.
//  4. complete_from_cluster_file() derives the values that depend on the final settings.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "program/settings/config.h"
#include "program/settings/sources.h"

namespace witan::config {

std::span<const Setting> cluster_settings();

// Reads the cluster file. `given` is the result of step 1, in which `name` is empty unless a setting has set it.
Result<Config> defaults_with_cluster_file(const Config& given, const ConfigSources& sources);
// Sets the cluster keys, and the advertised addresses and certificates that no setting has named.
Result<> complete_from_cluster_file(Config& config, const ConfigSources& sources);
// Refuses the settings that would have no effect without a cluster file.
Result<> check_cluster_settings(Config& config);

// Returns this machine's address for `others`: the source address of the route to them, or else the address with the
// default route, or else the only external address. Loopback only if all of `others` are loopback. Error: Invalid.
Result<std::string> choose_own_address(const std::vector<env::Address>& others, const ConfigSources& sources);
// The same without DNS, for OwnAddress::choose.
Result<std::string> choose_own_address(const std::vector<env::Address>& others, ConfigSources sources,
                                       const std::string& routed);
// Parses the host of --advertise or --bind.
Parsed<void> set_own_host(std::string& into, std::string_view text);

}  // namespace witan::config
