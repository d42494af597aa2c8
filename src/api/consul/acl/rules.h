// parse_rules(): reads the rules of one of Consul's policies, in HCL version 1 or JSON.
#pragma once

#include <string_view>
#include <vector>

#include "core/auth/tables.h"
#include "foundation/base/result.h"

namespace witan::api::consul {

// Rules for features that Witan lacks are checked and omitted. Error: Invalid, with the line unless the JSON is
// invalid.
Result<std::vector<auth::Rule>> parse_rules(std::string_view text);

}  // namespace witan::api::consul
