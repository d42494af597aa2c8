// The command `etcd`, also called as `witan etcd`.
#pragma once

#include <span>
#include <string>

#include "program/settings/sources.h"

namespace witan::server {

// Runs a member with the flags of etcd, and returns the exit code: as in etcd, 2 for wrong usage and 1 for other
// errors.
int run_etcd(std::span<const std::string> words, const config::ConfigSources& sources);

}  // namespace witan::server
