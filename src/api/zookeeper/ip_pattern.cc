#include "api/zookeeper/ip_pattern.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "foundation/base/text.h"

namespace witan::api::zookeeper {
namespace {

bool is_ipv4(std::string_view text) {
  for (int part = 0; part < 4; ++part) {
    const size_t dot = part == 3 ? text.size() : text.find('.');
    if (dot == std::string_view::npos) return false;
    const auto value = whole_text_as<uint32_t>(text.substr(0, dot), 10);
    if (!value || *value > 255 || dot > 3) return false;
    text.remove_prefix(std::min(dot + 1, text.size()));
  }
  return true;
}

// Parses groups of hexadecimal digits and adds their number to `groups`. An IPv4 address may replace the last two.
bool read_groups(std::string_view text, int& groups) {
  while (!text.empty()) {
    const size_t colon = text.find(':');
    const std::string_view group = text.substr(0, colon);
    const bool last = colon == std::string_view::npos;
    if (last && is_ipv4(group)) {
      groups += 2;
      return true;
    }
    if (group.size() > 4 || !whole_text_as<uint32_t>(group, 16)) return false;
    ++groups;
    if (last) return true;
    text.remove_prefix(colon + 1);
    if (text.empty()) return false;
  }
  return true;
}

bool is_ipv6(std::string_view text) {
  int groups = 0;
  const size_t gap = text.find("::");
  if (gap == std::string_view::npos) return !text.empty() && read_groups(text, groups) && groups == 8;
  return read_groups(text.substr(0, gap), groups) && read_groups(text.substr(gap + 2), groups) && groups < 8;
}

}  // namespace

std::string_view host_of(std::string_view remote) {
  std::string_view host = remote.substr(0, remote.rfind(':'));
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

bool is_ip_pattern(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string_view address = text.substr(0, slash);
  const bool v4 = is_ipv4(address);
  if (!v4 && !is_ipv6(address)) return false;
  if (slash == std::string_view::npos) return true;
  const auto bits = whole_text_as<uint32_t>(text.substr(slash + 1), 10);
  return bits && *bits <= (v4 ? 32u : 128u);
}

}  // namespace witan::api::zookeeper
