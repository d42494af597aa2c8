// YamlNode: a text in YAML or JSON, which libyaml parses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>
#include "foundation/base/result.h"

namespace witan::config {

// Aliases share their nodes, so a reader must bound its own work.
struct YamlNode {
  enum class Kind : uint8_t { Scalar, List, Mapping };

  Kind kind = Kind::Scalar;
  size_t line = 1;
  std::string text;                                       // of a scalar; empty for null
  std::vector<std::shared_ptr<const YamlNode>> children;  // of a mapping: keys and values in turn
};

// Returns the list of the documents. Error: Invalid, beginning with `path` and the line.
Result<YamlNode> parse_yaml(std::string_view path, std::string_view text);

}  // namespace witan::config
