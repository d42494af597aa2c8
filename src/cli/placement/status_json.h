// The status of a placement as JSON (docs/library/placement-commands.md). Each result is one line.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "witan/placement.h"

namespace witan::cli {

std::string placement_json(std::string_view name, const PlacementStatus& status);
// One partition of `status`, with the addresses of its participants.
std::string partition_json(const PlacementStatus& status, size_t partition);

}  // namespace witan::cli
