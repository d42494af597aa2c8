#include "client/connection/server_version.h"

#include <array>
#include <charconv>
#include <system_error>
#include <utility>

#include "foundation/base/message_codec.h"

namespace witan::client {
namespace {

// The parts of etcd's StatusResponse that the client needs.
struct VersionHeader {
  uint64_t member_id = 0;
};
struct VersionResponse {
  VersionHeader header;
  std::string version;
};
struct VersionFormat : MessageFormat {
  static void fields(auto& v, Is<VersionHeader> auto& m) { v.field(2, m.member_id); }
  static void fields(auto& v, Is<VersionResponse> auto& m) {
    v.field(1, m.header);
    v.field(2, m.version);
  }
};

using VersionNumbers = std::array<unsigned, 3>;  // major, minor, patch

// Ignores a suffix such as "-rc.1". Returns zeros unless the text begins with three numbers.
VersionNumbers parse_version(std::string_view text) {
  VersionNumbers numbers{};
  for (unsigned& number : numbers) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc()) return {};
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    if (text.starts_with('.')) text.remove_prefix(1);
  }
  return numbers;
}

}  // namespace

ServerVersion ServerVersion::from_status(std::string_view response) {
  VersionResponse status;
  if (!MessageCodec<VersionFormat>::decode(response, status)) return {};
  return {.member = status.header.member_id, .text = std::move(status.version)};
}

// The order was repaired in 3.4.25 and 3.5.8, but watches could lose events until 3.5.12 (etcd #17529).
bool ServerVersion::orders_progress() const { return parse_version(text) >= VersionNumbers{3, 5, 13}; }

bool ServerVersion::keeps_compacted_deletions() const { return parse_version(text) >= VersionNumbers{3, 6, 0}; }

}  // namespace witan::client
