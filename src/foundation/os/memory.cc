#include "foundation/os/memory.h"

#include <algorithm>
#include <fstream>
#include <limits>
#include <string_view>

namespace witan::os {
namespace {

constexpr uint64_t kNoLimit = std::numeric_limits<uint64_t>::max();

// "max", and any other text that is not a number, means no limit.
uint64_t limit_in(const std::string& path) {
  std::ifstream file(path);
  uint64_t bytes = 0;
  return file >> bytes ? bytes : kNoLimit;
}

// Returns the lowest limit of the group `path` and all its parents, because each of them applies. A container often
// sees its own group at the top of `mount`, where `path` does not exist.
uint64_t least_limit(const std::string& mount, std::string path, std::string_view file) {
  uint64_t least = kNoLimit;
  for (;;) {
    while (path.ends_with('/')) path.pop_back();
    least = std::min(least, limit_in(mount + path + "/" + std::string(file)));
    if (path.empty()) return least;
    path.resize(path.rfind('/') == std::string::npos ? 0 : path.rfind('/'));
  }
}

struct ControlGroup {
  int version = 1;
  bool limits_memory = false;  // version 1 has a group for each kind of limit
  std::string path;
};

// Parses a line of /proc/self/cgroup: "0::/a/b" of version 2, or "4:cpu,memory:/a/b" of version 1.
ControlGroup parse_group(std::string_view line) {
  const size_t first = line.find(':');
  const size_t second = first == std::string_view::npos ? first : line.find(':', first + 1);
  if (second == std::string_view::npos) return {};
  const std::string controllers = "," + std::string(line.substr(first + 1, second - first - 1)) + ",";
  return {.version = controllers == ",," ? 2 : 1,
          .limits_memory = controllers.find(",memory,") != std::string::npos,
          .path = std::string(line.substr(second + 1))};
}

uint64_t memory_of_machine(const std::string& root) {
  std::ifstream file(root + "/proc/meminfo");
  std::string name;
  uint64_t kib = 0;
  return file >> name >> kib && name == "MemTotal:" ? kib * 1024 : kNoLimit;
}

}  // namespace

uint64_t usable_memory(const std::string& root) {
  const std::string mount = root + "/sys/fs/cgroup";
  uint64_t least = memory_of_machine(root);
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const ControlGroup group = parse_group(line);
    if (group.version == 2) {
      least = std::min(least, least_limit(mount, group.path, "memory.max"));
      least = std::min(least, least_limit(mount + "/unified", group.path, "memory.max"));  // next to version 1
    } else if (group.limits_memory) {
      least = std::min(least, least_limit(mount + "/memory", group.path, "memory.limit_in_bytes"));
    }
  }
  return least == kNoLimit ? 0 : least;
}

}  // namespace witan::os
