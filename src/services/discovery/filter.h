// Filter: an expression of the parameter `filter`, such as `"v2" in ServiceTags and NodeMeta["rack"] != r1`. Selectors
// are the names in the JSON of one result.
//
//   expression  a or b | a and b | not a | (a) | (any | all) selector as [key,] name { a } | match
//   match       selector (== | !=) value | value [not] in selector | selector [not] (contains | matches) value
//               | selector is [not] (empty | nil)
//   selector    Meta.key | Meta["a-b"] | "/Meta/a-b"
//   value       bare | "quoted" | `raw`
//
// A selector that passes through a list matches if one element matches. Regular expressions have the syntax of RE2.
#pragma once

#include <memory>
#include <string_view>

#include <string>
#include <vector>
#include "foundation/base/result.h"

namespace witan::discovery {

struct FilterExpression;

class Filter {
 public:
  // The empty text matches everything. Error: Invalid, for bad syntax, too many terms, or too large regular
  // expressions.
  static Result<Filter> parse(std::string_view text);

  bool empty() const { return root_ == nullptr; }
  // Error: Invalid, if a selector names no field of `json`, or if the evaluation takes too many steps.
  Result<bool> matches(std::string_view json) const;
  // The names of each selector that begins at the result, and not at a variable.
  std::vector<std::vector<std::string>> selectors() const;

 private:
  std::shared_ptr<const FilterExpression> root_;
};

}  // namespace witan::discovery
