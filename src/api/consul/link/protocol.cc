#include "api/consul/link/protocol.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/digest.h"

namespace witan::api::consul {
namespace {

uint64_t digest_of_value(std::string_view value) {
  uint64_t digest = 0;
  for (size_t i = 0; const auto byte : sha1(value)) {
    if (i++ < sizeof digest) digest = digest << 8 | static_cast<uint8_t>(byte);
  }
  return digest;
}

}  // namespace

std::string body_digest(std::span<const Blob> pieces) {
  Sha256 hash;
  for (const Blob& piece : pieces) hash.update(piece);
  return fmt::format("{:02x}", fmt::join(hash.finish(), ""));
}

uint64_t digest_of(registry::Service service) {
  if (service.enable_tag_override) service.tags.clear();
  return digest_of_value(encode(service));
}

// The digest omits `agent_deregister_after`, so that it matches the digest of members and agents of 0.6.0.
uint64_t digest_of(const registry::Check& check) {
  registry::Check portable = check;
  portable.agent_deregister_after = {};
  return digest_of_value(encode(portable));
}

}  // namespace witan::api::consul
