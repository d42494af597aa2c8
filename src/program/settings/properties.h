// parse_properties(): parses Java properties files, the format of ZooKeeper's configuration.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::config {

struct Property {
  std::string name;
  std::string value;
  size_t line = 0;  // first line of the property, from 1
};

// Parses like java.util.Properties: '=', ':' or blanks after the name, comments, continued lines, escapes. Returns the
// properties in their order. Errors: Invalid for a malformed escape or above 10,000 properties, with path and line.
Result<std::vector<Property>> parse_properties(std::string_view path, std::string_view contents);

}  // namespace witan::config
