// usable_memory(): how much memory this process may use.
#pragma once

#include <cstdint>
#include <string>

namespace witan::os {

// Returns the machine's memory in bytes, or the lowest limit of this process's control groups (version 1 or 2, parents
// included) if that is less. 0 means unknown. Tests pass a `root` that is put before every path that is read.
uint64_t usable_memory(const std::string& root = "");

}  // namespace witan::os
