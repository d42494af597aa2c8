#include "program/migrate/zookeeper/acl_names.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"

namespace witan::migrate::zookeeper {
namespace {

std::string join_first_names(const std::set<std::string>& names) {
  constexpr ptrdiff_t kMostNames = 50;
  if (std::ssize(names) <= kMostNames) return fmt::format("{}", fmt::join(names, ", "));
  return fmt::format("{} and {} more", fmt::join(names.begin(), std::next(names.begin(), kMostNames), ", "),
                     std::ssize(names) - kMostNames);
}

std::string name_of_entry(const Acl& entry) {
  return entry.scheme + ':' + printable(entry.scheme == "digest" ? entry.id.substr(0, entry.id.find(':')) : entry.id);
}

}  // namespace

std::string names_in_acls(const Imported& tree, std::initializer_list<std::string_view> schemes) {
  std::set<std::string> names;
  for (const AclList& list : tree.acls) {
    for (const Acl& entry : list) {
      if (std::ranges::count(schemes, entry.scheme) > 0) names.insert(name_of_entry(entry));
    }
  }
  return join_first_names(names);
}

bool has_guarded_root(const Imported& tree) {
  constexpr int32_t kCreateAndDelete = 4 | 8;
  const auto root = std::ranges::find(tree.znodes, "/", &Znode::path);
  int32_t of_everybody = 0;
  for (const Acl& entry : tree.acls.at(root->acl)) {
    if (entry.scheme == "world") of_everybody |= entry.permissions;
  }
  return (of_everybody & kCreateAndDelete) != kCreateAndDelete;
}

std::string users_with_several_digests(const Imported& tree) {
  std::map<std::string, std::string> first_ids;  // by name
  std::set<std::string> names;
  for (const AclList& list : tree.acls) {
    for (const Acl& entry : list) {
      if (entry.scheme != "digest") continue;
      const auto first = first_ids.try_emplace(name_of_entry(entry), entry.id).first;
      if (first->second != entry.id) names.insert(first->first);
    }
  }
  return join_first_names(names);
}

}  // namespace witan::migrate::zookeeper
