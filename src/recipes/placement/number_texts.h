// Parses the versions, weights and capacities that people and scripts give to `witan placement`.
#pragma once

#include <map>
#include <string_view>

#include "foundation/base/result.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/weights.h"

namespace witan::placement {

// All functions check only the syntax. Errors: Invalid, with the expected form.
Result<Version> parse_version(std::string_view text);       // "41:7", with any white space around it
Result<NamedAmounts> parse_amounts(std::string_view text);  // "cpu=3,disk=200", or the empty text
Result<Dimension> parse_dimension(std::string_view text);   // "cpu=1/64"
Result<std::map<int, NamedAmounts>> parse_weights_json(std::string_view text);  // {"7": {"cpu": 3}}

}  // namespace witan::placement
