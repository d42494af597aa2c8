#include "foundation/os/memory.h"

#include <sys/resource.h>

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

uint64_t soft_limit_of(int resource) {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : kNoLimit;
}

}  // namespace

uint64_t usable_memory(const std::string& root) {
  const uint64_t least = std::min(memory_of_machine(root), memory_limit_of_groups(root).value_or(kNoLimit));
  return least == kNoLimit ? 0 : least;
}

std::optional<MemoryLimit> process_memory_limit(const std::string& root) {
  const MemoryLimit limits[] = {
      {soft_limit_of(RLIMIT_AS), "address space (ulimit -v, LimitAS=)"},
      {soft_limit_of(RLIMIT_DATA), "data (ulimit -d, LimitDATA=)"},
      {memory_throttle_of_groups(root).value_or(kNoLimit), "memory in its control group (MemoryHigh=)"}};
  const MemoryLimit least = std::ranges::min(limits, {}, &MemoryLimit::bytes);
  const uint64_t usable = usable_memory(root);
  return least.bytes < (usable == 0 ? kNoLimit : usable) ? std::optional(least) : std::nullopt;
}

}  // namespace witan::os
