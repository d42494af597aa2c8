// `witan restore`: creates a new cluster from a file of `witan backup` or a directory of `witan archive`.
#pragma once

#include <string>
#include <vector>

#include "core/node/data_directory.h"
#include "foundation/base/result.h"
#include "foundation/wire/json.h"
#include "program/main/command_line.h"

namespace witan::server {

// Checks the whole file. If there is a target, then creates its data directory as a member of the new cluster,
// completely or not at all. Returns the report in complete lines. Memory: twice the state. Errors name the file or
// directory and say what to do.
Result<std::string> restore(const Restore& options, const node::DiskContext& context);

// Reads the backup, or the data of etcd or ZooKeeper, of `witan serve --restore-from`, with its plan for old clients,
// and logs the report.
Result<node::Backup> read_for_founding(const Restore& options, env::Disk& disk, const Logger& log);

// Adds the fields of a report that describe the start of the new history.
void write_history_plan(wire::JsonWriter& out, store::Revision first_revision, const node::HistoryPlan& plan);

// The warnings about the members of a cluster that `target` founds from a file. The file has no list of members, so
// the command cannot know whether other machines found a second cluster from the same file.
std::vector<std::string> warnings_about_founders(const config::Config& target);

}  // namespace witan::server
