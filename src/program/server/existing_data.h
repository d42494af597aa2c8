// check_existing_data(): prevents an empty store in a place where the user expects data.
#pragma once

#include "foundation/env/disk.h"
#include "program/settings/config.h"

namespace witan::server {

// Refuses a new cluster if `config.data_dir` or `config.replaced_dirs` have data of etcd, Consul or ZooKeeper, or the
// data of a member that another command has started. Also refuses to delete unknown files. A directory that belongs to
// a member always passes. Writes nothing. Error: Exists, with the next step.
Result<> check_existing_data(const config::Config& config, env::Disk& disk);

}  // namespace witan::server
