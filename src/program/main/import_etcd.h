// `witan import etcd SNAPSHOT`.
#pragma once

#include <string>

#include "core/node/data_directory.h"
#include "program/main/command_line.h"
#include "program/migrate/etcd/import.h"

namespace witan::server {

// Reads and checks `options.file`. Errors name the file and say what to do.
Result<migrate::etcd::Imported> read_etcd_snapshot(const ImportEtcd& options, env::Disk& disk,
                                                   const migrate::etcd::OnProgress& progress);

// Reads and checks the whole snapshot. If there is a target, then creates its data directory, completely or not at all.
// Shows the progress, and returns the report in complete lines. Memory: that of the state.
Result<std::string> import_etcd(const ImportEtcd& options, const node::DiskContext& context);

}  // namespace witan::server
