// serve(): runs a member as a process, with threads, files and sockets around the node and its APIs.
#pragma once

#include <functional>
#include "core/node/data_directory.h"
#include "program/settings/config.h"

namespace witan::server {

// Runs the member until SIGTERM, SIGINT or a fatal error, and returns the exit code. A second signal ends the process
// at once. Requires that check(config) succeeded and that no other call is running in this process.
// Logs to standard error, and reports its state to the supervisor at NOTIFY_SOCKET.
// `read_backup` returns the state with which the founders of a cluster file begin; null: an empty one.
using BackupReader = std::function<Result<node::Backup>()>;
int serve(const config::Config& config, const BackupReader& read_backup = nullptr);

}  // namespace witan::server
