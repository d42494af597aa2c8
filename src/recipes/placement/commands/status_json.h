// The status of a placement as JSON (docs/learn/library/placement-commands.md). Each result is one line.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/wire/json.h"
#include "witan/placement.h"

namespace witan::cli {

std::string placement_json(std::string_view name, const DataStatus& data);
// One partition of `status`, with the addresses of its participants.
std::string partition_json(const DataStatus& status, size_t partition);
// Opens an object, and writes the fields of the plan.
wire::JsonWriter open_plan_json(const PlacementPlan& plan);
// The result of `witan placement holders`.
std::string holders_json(const PartitionData& data, const Durability& durability);

}  // namespace witan::cli
