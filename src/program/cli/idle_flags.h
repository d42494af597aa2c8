// The idle flags (flag_rules.h) of the commands of `witan consul`, which have Go's flags and no row in the command
// table.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::cli {

// Returns a line for each idle flag. `is_given` must be false for a switch that is off, and for an unknown name.
// Error: Invalid, if ignoring a flag would drop a condition or a limit, or would change another record.
Result<std::vector<std::string>> check_idle_flags(std::string_view command,
                                                  const std::function<bool(std::string_view)>& is_given);

}  // namespace witan::cli
