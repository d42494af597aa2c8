#include "program/migrate/zookeeper/acl_names.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"

namespace witan::migrate::zookeeper {

std::string names_in_acls(const Imported& tree, std::initializer_list<std::string_view> schemes) {
  constexpr ptrdiff_t kMostNames = 50;
  std::set<std::string> names;
  for (const AclList& list : tree.acls) {
    for (const Acl& entry : list) {
      if (std::ranges::count(schemes, entry.scheme) == 0) continue;
      const std::string name = entry.scheme == "digest" ? entry.id.substr(0, entry.id.find(':')) : entry.id;
      names.insert(entry.scheme + ':' + printable(name));
    }
  }
  if (std::ssize(names) <= kMostNames) return fmt::format("{}", fmt::join(names, ", "));
  return fmt::format("{} and {} more", fmt::join(names.begin(), std::next(names.begin(), kMostNames), ", "),
                     std::ssize(names) - kMostNames);
}

}  // namespace witan::migrate::zookeeper
