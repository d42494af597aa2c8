// check_existing_data(): prevents an empty store in a place where the user expects data.
#pragma once

#include <string>
#include "foundation/env/disk.h"
#include "program/settings/config.h"

namespace witan::server {

// Refuses a new cluster if `config.data_dir` or `config.replaced_dirs` have data of etcd, Consul or ZooKeeper, or the
// data of a member that another command has started. Also refuses to delete unknown files. A directory that belongs to
// a member passes, unless its data has gone back to ZooKeeper. Writes nothing. Error: Exists, with the next step.
Result<> check_existing_data(const config::Config& config, env::Disk& disk);

// Records that the member in `data_dir` is newer than the export of Witan in `zookeeper_dir`, if there is one.
Result<> supersede_export(env::Disk& disk, const std::string& zookeeper_dir, const std::string& data_dir);

}  // namespace witan::server
