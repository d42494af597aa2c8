// `witan recover`: makes one member of a cluster without a majority the only member of a new cluster.
#pragma once

#include <string_view>

#include "core/node/data_directory.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "program/main/command_line.h"

namespace witan::server {

// Prints the state of the stopped member. Unless this is a dry run, then calls `confirm` and makes the member the only
// one of a new cluster. Errors name the directory and say what to do.
Result<> recover(const Recover& options, const node::DiskContext& context, Function<void(std::string_view)>& write,
                 Function<Result<>()> confirm);

}  // namespace witan::server
