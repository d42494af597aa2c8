// The file of --consul-definitions: services and checks that a member registers at its start.
#pragma once

#include <string_view>

#include "base/result.h"
#include "discovery/options.h"

namespace witan::config {

// Checks the services and checks of `options`, which come from the file `path`. Error: Invalid, naming `path`.
Result<> check_file_definitions(std::string_view path, const discovery::Options& options);

// Appends the definitions under the keys "service", "services", "check" and "checks" of a JSON object to `options`.
// Errors: Invalid, naming `path`, for bad syntax, another key or an invalid definition.
Result<> read_definitions_file(std::string_view path, std::string_view contents, discovery::Options& options);

}  // namespace witan::config
