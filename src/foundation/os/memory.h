// usable_memory(): how much memory this process may use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace witan::os {

// Returns the machine's memory in bytes, or the lowest limit of this process's control groups (version 1 or 2, parents
// included) if that is less. 0 means unknown. Tests pass a `root` that is put before every path that is read.
uint64_t usable_memory(const std::string& root = "");

struct MemoryLimit {
  uint64_t bytes = 0;
  std::string_view name;  // with the settings that an operator knows
};
// Returns the lowest further limit of this process, if that is below usable_memory().
std::optional<MemoryLimit> process_memory_limit(const std::string& root = "");

}  // namespace witan::os
