// `witan mirror --conflicts`: lists, applies or drops the values that mirrors have set aside.
#pragma once

#include <cstdint>

#include "recipes/mirror/commands/mirror_process.h"

namespace witan::cli {

// Returns the exit code.
int run_conflicts(MirrorProcess& process, const ClientCommand& command, const Arguments& arguments);

// Returns the number of values that are set aside for the prefix.
Result<int64_t> count_conflicts(MirrorProcess& process);

}  // namespace witan::cli
