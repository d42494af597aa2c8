// The file of a service's instances: the cache file of a Service, and the file of `witan services --follow`
// (docs/internals/formats/registry.md). No I/O.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/instance_set.h"
#include "foundation/base/result.h"

namespace witan::client {

inline constexpr size_t kMaxInstanceFileMiB = 64;

// Writes the usable instances. Errors: Exhausted above the limit.
Result<std::string> encode_instance_file(std::string_view service, const InstanceSet& instances);
// Errors: Invalid; Exists for the file of another service.
Result<std::vector<InstanceEntry>> decode_instance_file(std::string_view service, std::string_view text);

}  // namespace witan::client
