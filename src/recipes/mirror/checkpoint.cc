#include "recipes/mirror/checkpoint.h"

#include <optional>

#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::mirror {
namespace {

constexpr uint32_t kCheckpointVersion = 1;
constexpr uint32_t kPromotedVersion = 2;  // earlier releases refuse it

// The mark keeps the empty prefix from making an empty segment.
std::string mirror_key(std::string_view prefix, std::string_view part) {
  return fmt::format("{}{}*/{}", kMirrorRecords, wire::url_encode(prefix), part);
}

}  // namespace

client::RangeRequest records_range() {
  return {.key = client::prefix_end(wire::kMirrorConflicts), .range_end = client::prefix_end(kMirrorRecords)};
}

std::string checkpoint_key(std::string_view prefix) { return mirror_key(prefix, wire::kCheckpointKey); }
std::string election_name(std::string_view prefix) { return mirror_key(prefix, "election"); }
std::string fence_key(std::string_view prefix) { return mirror_key(prefix, wire::kPromotedKey); }
std::string folder_of_copy(std::string_view prefix) { return mirror_key(prefix, ""); }
std::string flows_key(std::string_view prefix) { return mirror_key(prefix, "flows"); }

std::set<std::string> copies_in(const std::vector<client::KeyValue>& records) {
  std::set<std::string> copies;
  for (const client::KeyValue& record : records) {
    const size_t mark = record.key.find("*/");
    if (!record.key.starts_with(kMirrorRecords) || mark == std::string::npos) continue;
    const auto prefix = wire::url_decode(record.key.substr(kMirrorRecords.size(), mark - kMirrorRecords.size()));
    if (prefix) copies.insert(*prefix);
  }
  return copies;
}

std::string encode(const Checkpoint& checkpoint) {
  wire::JsonWriter out;
  out.open('{').field("version", checkpoint.promoted ? kPromotedVersion : kCheckpointVersion);
  out.optional("promoted", checkpoint.promoted).field("cluster", checkpoint.cluster);
  out.field("prefix", wire::url_encode(checkpoint.prefix, "/")).field("revision", checkpoint.revision);
  out.optional("comparing", checkpoint.comparing).optional("partial", checkpoint.partial);
  out.optional("knows_leases", checkpoint.knows_leases);
  out.optional("checked", checkpoint.checked).optional("longest_ttl", checkpoint.longest_ttl_s);
  return out.optional("lease", static_cast<uint64_t>(checkpoint.lease)).close('}').take();
}

Result<Checkpoint> decode_checkpoint(std::string_view value) {
  const wire::JsonDocument document(value);
  const wire::Json in = document.root();
  const std::optional<std::string> prefix = wire::url_decode(in["prefix"].text());
  const auto cluster = in["cluster"].number<uint64_t>();
  const auto revision = in["revision"].number<uint64_t>();
  const auto comparing = in["comparing"].number<uint64_t>();
  const bool partial = in["partial"].flag();
  const bool promoted = in["promoted"].flag();
  const bool knows_leases = in["knows_leases"].flag();
  const auto lease = static_cast<client::LeaseId>(in["lease"].number<uint64_t>());
  const auto checked = in["checked"].number<uint64_t>();
  const auto longest_ttl_s = std::min<uint64_t>(in["longest_ttl"].number<uint64_t>(), kLongestLockTtlS);
  const uint32_t version = promoted ? kPromotedVersion : kCheckpointVersion;
  if (in["version"].number<uint32_t>() != version || !document.check() || !prefix ||
      std::max({revision, comparing, checked}) >= INT64_MAX) {
    return fail(Code::Corrupt, "the checkpoint is unreadable; a newer release may have written it");
  }
  return Checkpoint{.cluster = cluster,
                    .prefix = *prefix,
                    .revision = static_cast<client::Revision>(revision),
                    .comparing = static_cast<client::Revision>(comparing),
                    .partial = partial,
                    .promoted = promoted,
                    .lease = lease,
                    .knows_leases = knows_leases,
                    .checked = static_cast<client::Revision>(checked),
                    .longest_ttl_s = static_cast<int64_t>(longest_ttl_s)};
}

}  // namespace witan::mirror
