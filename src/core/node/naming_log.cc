#include "core/node/naming_log.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::node {

void NamingLog::set_members(const std::vector<MemberInfo>& members) {
  names_.clear();
  for (const MemberInfo& member : members) {
    if (member.name.empty()) continue;
    const std::string id = fmt::format("{}", member.id);
    const bool is_unique = std::ranges::count(members, member.name, &MemberInfo::name) == 1;
    names_[id] = printable(is_unique ? member.name : fmt::format("{} ({})", member.name, id));
  }
}

void NamingLog::write(LogLevel level, std::string_view module, std::string_view message) {
  std::string line;
  while (!message.empty()) {
    const std::string_view word = message.substr(0, std::max<size_t>(1, message.find_first_not_of("0123456789abcdef")));
    const auto known = names_.find(word);
    line += known == names_.end() || line.ends_with('(') ? word : std::string_view(known->second);
    message.remove_prefix(word.size());
  }
  sink_->write(level, module, line);
}

}  // namespace witan::node
