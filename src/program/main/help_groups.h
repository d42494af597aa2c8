// The headings under which the help lists the settings of `witan serve`.
#pragma once

#include <compare>
#include <cstddef>
#include <span>
#include <string_view>

namespace witan::server {

struct HelpGroup {
  std::string_view title;
  // The names in the order of the help, separated by spaces. "dns-*" stands for all names with that prefix.
  std::string_view names;
};

struct HelpPlace {
  size_t group = 0;
  size_t position = 0;  // within the group's names

  friend auto operator<=>(const HelpPlace&, const HelpPlace&) = default;
};

std::span<const HelpGroup> groups_of_settings();

// Returns the first place that matches the name. Without a match, the group is `groups.size()`.
HelpPlace place_in_groups(std::span<const HelpGroup> groups, std::string_view name);

}  // namespace witan::server
