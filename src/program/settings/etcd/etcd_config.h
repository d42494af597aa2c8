// read_etcd_config(): the settings of a member that starts with the flags of etcd (docs/move/from-etcd.md).
#pragma once

#include "program/settings/config.h"
#include "program/settings/go_flags.h"
#include "program/settings/sources.h"

namespace witan::config {

// `flags` are from parse_etcd_flags(). Only the ports of etcd are on, unless WITAN_ variables open others. The result
// has passed check() and check_exposure(). Errors name the flag, the variable, or the line of the file.
Result<Config> read_etcd_config(const GoFlags& flags, const ConfigSources& sources);

}  // namespace witan::config
