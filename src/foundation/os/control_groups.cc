#include "foundation/os/control_groups.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

namespace witan::os {
namespace {

using GroupLimit = std::optional<uint64_t>;

// Appends the directories of the group `path` and of all its parents. A container often sees its own group at the top
// of `mount`, where `path` does not exist.
void add_with_parents(const std::string& mount, std::string_view path, std::vector<std::string>& directories) {
  for (size_t end = path.size(); end != std::string_view::npos; end = path.rfind('/')) {
    path = path.substr(0, end);
    directories.push_back(fmt::format("{}{}/", mount, path));
  }
}

// Returns the directories that may have limits of `controller`. A line of /proc/self/cgroup is "0::/a/b" in version 2,
// and "4:cpu,cpuacct:/a/b" in version 1.
std::vector<std::string> group_directories(const std::string& root, std::string_view controller) {
  const std::string mount = root + "/sys/fs/cgroup";
  std::vector<std::string> directories;
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    const size_t first = line.find(':');
    const size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const std::string path = line.substr(second + 1);
    if (controllers.empty()) {
      add_with_parents(mount, path, directories);
      add_with_parents(mount + "/unified", path, directories);  // next to version 1
    } else if (fmt::format(",{},", controllers).contains(fmt::format(",{},", controller))) {
      // A mount of several controllers has all their names, and usually a link for each name.
      add_with_parents(fmt::format("{}/{}", mount, controllers), path, directories);
      add_with_parents(fmt::format("{}/{}", mount, controller), path, directories);
    }
  }
  return directories;
}

// "max", -1 and a missing file mean no limit.
GroupLimit next_limit(std::istream& file) {
  int64_t number = 0;
  file >> number;
  return file && number > 0 ? GroupLimit(number) : std::nullopt;
}

GroupLimit limit_of_file(const std::string& path) {
  std::ifstream file(path);
  return next_limit(file);
}

GroupLimit lower_limit(GroupLimit a, GroupLimit b) { return !a || (b && *b < *a) ? b : a; }

// A group may run for `quota` microseconds in each `period`.
GroupLimit cores_of_quota(GroupLimit quota, GroupLimit period) {
  if (!quota || !period) return std::nullopt;
  return (*quota + *period - 1) / *period;
}

}  // namespace

std::optional<uint64_t> memory_limit_of_groups(const std::string& root) {
  GroupLimit least;
  for (const std::string& directory : group_directories(root, "memory")) {
    least = lower_limit(least, limit_of_file(directory + "memory.max"));
    least = lower_limit(least, limit_of_file(directory + "memory.limit_in_bytes"));
  }
  return least;
}

std::optional<uint64_t> memory_throttle_of_groups(const std::string& root) {
  GroupLimit least;
  for (const std::string& directory : group_directories(root, "memory")) {
    least = lower_limit(least, limit_of_file(directory + "memory.high"));
  }
  // With version 1, a container sees its own group at the top, and the groups below it without the container's part of
  // their path.
  const std::string mount = root + "/sys/fs/cgroup/memory";
  const std::vector<std::string> directories = group_directories(root, "memory");
  const auto own =
      std::ranges::find_if(directories, [&](const std::string& one) { return one.starts_with(mount + '/'); });
  if (own == directories.end() || limit_of_file(*own + "memory.limit_in_bytes")) return least;
  for (size_t at = own->find('/', mount.size()); at != std::string::npos; at = own->find('/', at + 1)) {
    least = lower_limit(least, limit_of_file(mount + own->substr(at) + "memory.limit_in_bytes"));
  }
  return least;
}

std::optional<uint64_t> core_limit_of_groups(const std::string& root) {
  GroupLimit least;
  for (const std::string& directory : group_directories(root, "cpu")) {
    std::ifstream both(directory + "cpu.max");  // version 2: "QUOTA PERIOD"
    const GroupLimit quota = next_limit(both);
    least = lower_limit(least, cores_of_quota(quota, next_limit(both)));
    least = lower_limit(least, cores_of_quota(limit_of_file(directory + "cpu.cfs_quota_us"),
                                              limit_of_file(directory + "cpu.cfs_period_us")));
  }
  return least;
}

}  // namespace witan::os
