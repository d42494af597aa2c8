// The summary of a store in the reports of imports and exports.
#pragma once

#include <string>

#include "core/store/store.h"
#include "foundation/wire/json.h"

namespace witan::cli {

// "revision 9 with history from 5, 3 keys, 1 lease, 2 users, 2 roles, access control on"
std::string describe_contents(const store::Store& store);
// Adds the same as fields to an open object.
void write_contents(wire::JsonWriter& out, const store::Store& store);

}  // namespace witan::cli
