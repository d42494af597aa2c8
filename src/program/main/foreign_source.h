// The data of etcd or ZooKeeper as the first state of a cluster, for `witan serve --restore-from`.
#pragma once

#include <optional>
#include <string>

#include "core/node/data_directory.h"
#include "program/main/command_line.h"

namespace witan::server {

// Returns nullopt if `options.file` is neither a local snapshot of etcd nor a data directory of ZooKeeper. Otherwise
// checks the data as `witan import` does, and appends complete lines to `report`. Equal data gives equal backups, on
// which the founders can agree. Requires `options.target`.
Result<std::optional<node::Backup>> read_foreign_source(const Restore& options, env::Disk& disk, std::string& report);

}  // namespace witan::server
