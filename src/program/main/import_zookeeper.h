// `witan import zookeeper DIR`.
#pragma once

#include <string_view>

#include "core/node/data_directory.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "program/main/command_line.h"

namespace witan::server {

// Reads a ZooKeeper data directory and, if there is a target, creates the target's data directory from it, completely
// or not at all. Then writes a report as text or JSON; writes nothing after an error. Memory: twice the tree.
Result<> import_zookeeper(const ImportZookeeper& options, const node::DiskContext& context,
                          Function<void(std::string_view)>& write);

}  // namespace witan::server
