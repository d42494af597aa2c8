// The file of --consul-definitions: services and checks that a member registers at its start.
#pragma once

#include <string_view>

#include "api/consul/options.h"
#include "base/result.h"

namespace witan::server {

// Appends the definitions under the keys "service", "services", "check" and "checks" of a JSON object to `options`.
// Errors: Invalid, naming `path`, for bad syntax or another key.
Result<> read_definitions_file(std::string_view path, std::string_view contents, api::consul::Options& options);

}  // namespace witan::server
