// apply_zoo_file(): reads ZooKeeper's configuration file, zoo.cfg, and the properties with which ZooKeeper is started.
#pragma once

#include <span>
#include <string>

#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "program/settings/config.h"

namespace witan::config {

// Reads zoo.cfg and the files that it names (dynamicConfigFile, myid) into `config`. Only ZooKeeper's API and the peer
// port remain enabled, and the data directory is dataDir/witan. `defined` are the -D properties as "name=value"; as in
// ZooKeeper, the file overrides them. config.warnings gets a sentence for each setting that is unknown or has no
// effect.
//
// Errors: Invalid or Io, one sentence with file and line, for missing or malformed settings and for security settings
// that are not supported.
Result<> apply_zoo_file(Config& config, const std::string& path, std::span<const std::string> defined,
                        Function<Result<std::string>(const std::string& path)>& read_file);

}  // namespace witan::config
