// parse_values(): the syntax of HCL version 1, which differs little from that of JSON.
#pragma once

#include <cstddef>
#include <string_view>

#include "config/document.h"
#include "config/values.h"

namespace witan::config {

inline constexpr size_t kMaxValueDepth = 32;
inline constexpr size_t kMaxValues = 1'000'000;

// Returns the values as written: an object may repeat a key, and `a "b" {}` is the object b in the object a. With
// Syntax::Json, the text must be valid JSON, and only the lines are added. An error starts with "line N: ".
Parsed<Value> parse_values(std::string_view text, Syntax syntax);

// Removes blanks and complete comments at the start.
std::string_view skip_hcl_comments(std::string_view text);

}  // namespace witan::config
