#include "services/mesh/identity.h"

#include <algorithm>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/json.h"

namespace witan::mesh {
namespace {

constexpr std::string_view kScheme = "spiffe://";
constexpr size_t kMaxServiceName = 256;

}  // namespace

std::string Identity::uri() const {
  return fmt::format("{}{}/ns/default/dc/{}/svc/{}", kScheme, trust_domain, datacenter, service);
}

Result<> check_service_name(std::string_view name) {
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  const bool only_dots = name.find_first_not_of('.') == std::string_view::npos;
  if (!only_dots && name.size() <= kMaxServiceName && std::ranges::all_of(name, is_plain)) return {};
  return fail(Code::Invalid,
              fmt::format("{} is no name of a service in the mesh: use 1 to {} letters, digits, '-', '_' and '.'",
                          json_string(name.substr(0, 80)), kMaxServiceName));
}

std::optional<Identity> parse_identity(std::string_view uri) {
  if (!uri.starts_with(kScheme)) return std::nullopt;
  const std::vector<std::string> parts =
      absl::StrSplit(std::string(uri.substr(kScheme.size())), absl::MaxSplits('/', 7));
  if (parts.size() != 7 || parts[1] != "ns" || parts[2] != "default" || parts[3] != "dc" || parts[5] != "svc") {
    return std::nullopt;
  }
  if (parts[0].empty() || parts[4].empty() || !check_service_name(parts[6])) return std::nullopt;
  return Identity{parts[0], parts[4], parts[6]};
}

std::optional<Identity> identity_among(std::span<const std::string> names) {
  const auto is_spiffe = [](const std::string& name) { return name.starts_with(kScheme); };
  if (std::ranges::count_if(names, is_spiffe) != 1) return std::nullopt;
  return parse_identity(*std::ranges::find_if(names, is_spiffe));
}

}  // namespace witan::mesh
