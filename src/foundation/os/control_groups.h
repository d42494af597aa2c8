// The limits that control groups of version 1 or 2 set for this process, as in a container or a unit of systemd. Each
// function returns the lowest limit of the process's groups and their parents, or nothing if there is no limit. Tests
// pass a `root` that is put before every path that is read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace witan::os {

// In bytes.
std::optional<uint64_t> memory_limit_of_groups(const std::string& root = "");

// In bytes: memory.high, above which the kernel throttles the process instead of ending it. Also the limit of a
// nested group of version 1, which memory_limit_of_groups() leaves out, so that no default quota falls.
std::optional<uint64_t> memory_throttle_of_groups(const std::string& root = "");

// The CPU quota in cores, rounded up so that the threads can use the whole quota. Weights and shares are no limit.
std::optional<uint64_t> core_limit_of_groups(const std::string& root = "");

}  // namespace witan::os
