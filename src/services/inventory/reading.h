// Helpers of the classes that implement RecipeState.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/wire/json.h"
#include "services/inventory/recipe_state.h"

namespace witan::inventory {

// Every record is an object of JSON with the number of its format.
bool has_format(const wire::JsonDocument& document, uint32_t newest = 1);
// The field "state" of a task or a replica; empty if the record is unreadable.
std::string state_in(std::string_view value);
// A field of milliseconds, limited so that no sum overflows.
int64_t ms_in(const wire::Json& field, int64_t fallback = 0);
// Adds "3 failed tasks" or "1 partition without a primary", unless the count is 0.
void add_problem(Summary& summary, uint64_t count, std::string_view noun, std::string_view end = {});

std::unique_ptr<RecipeState> make_queue_state(WallTime now, bool is_at_quota);
std::unique_ptr<RecipeState> make_placement_state();

}  // namespace witan::inventory
