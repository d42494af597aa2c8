#include "foundation/os/memory.h"

#include <algorithm>
#include <fstream>
#include <limits>

#include "foundation/os/control_groups.h"

namespace witan::os {
namespace {

constexpr uint64_t kNoLimit = std::numeric_limits<uint64_t>::max();

uint64_t memory_of_machine(const std::string& root) {
  std::ifstream file(root + "/proc/meminfo");
  std::string name;
  uint64_t kib = 0;
  return file >> name >> kib && name == "MemTotal:" ? kib * 1024 : kNoLimit;
}

}  // namespace

uint64_t usable_memory(const std::string& root) {
  const uint64_t least = std::min(memory_of_machine(root), memory_limit_of_groups(root).value_or(kNoLimit));
  return least == kNoLimit ? 0 : least;
}

}  // namespace witan::os
