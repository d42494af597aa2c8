// Checkpoint: the key in the destination that tells how far the copy is (docs/internals/formats/mirror.md).
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/result.h"
#include "foundation/wire/report_keys.h"

namespace witan::mirror {

// In place of the id of a cluster: the source has lost revisions that the copy has.
inline constexpr uint64_t kLostSource = 0;

// A longer lease rarely holds a lock. A restore holds writes for no longer, either (core B6).
inline constexpr int64_t kLongestLockTtlS = 300;

// Consul's entries show no lease, although sessions lock them.
inline constexpr std::string_view kDefaultConsulRoot = "/consul/";
inline bool may_have_consul_entries(std::string_view prefix) {
  return prefix.starts_with(kDefaultConsulRoot) || kDefaultConsulRoot.starts_with(prefix);
}

struct Checkpoint {
  // Whether the copy is a whole state of the source, at `target` or later.
  bool has_reached(client::Revision target) const { return revision >= target && !partial; }
  // Whether the copy may have changes that a source with this revision lacks.
  bool is_ahead_of(client::Revision source) const {
    return std::max(partial ? revision + 1 : revision, comparing) > source;
  }
  // The time for which a client of a lost source may count on a lock in the prefix.
  int64_t lock_lifetime_s() const {
    const bool may_have_locks = lease != 0 || may_have_consul_entries(prefix);
    return longest_ttl_s == 0 && may_have_locks ? kLongestLockTtlS : longest_ttl_s;
  }

  uint64_t cluster = 0;            // the id of the source
  std::string prefix;              // in the source
  client::Revision revision = 0;   // the copy has all changes up to this revision; 0: a comparison is unfinished
  client::Revision comparing = 0;  // the revision of the source in that comparison; 0: none, or not known
  bool partial = false;            // the copy also has some changes of the next revision
  bool promoted = false;           // other clients write the keys since this checkpoint (promotion.h)
  // In the destination: owns the copies of the keys that have a lease in the source, such as locks. It lasts until a
  // promotion ends it, because no client of the source could release those copies afterwards. 0: none yet.
  client::LeaseId lease = 0;
  bool knows_leases = false;  // no such copy lacks that lease; false after a refused grant or an earlier release
  // In the destination: each value of the copy up to this revision was written by a mirror, or is set aside (audit.h).
  // 0: the checkpoint is from a release without this field.
  client::Revision checked = 0;
  // Among the source's leases and sessions that had keys in the prefix; at most kLongestLockTtlS. 0: no mirror has
  // asked for a TTL.
  int64_t longest_ttl_s = 0;
};

inline constexpr std::string_view kMirrorRecords = wire::kMirrorFolders;

// The request for the records of all copies. It omits the conflicts, whose number and size have no limit.
client::RangeRequest records_range();

// The keys below kMirrorRecords. All belong to the prefix in the destination.
std::string folder_of_copy(std::string_view prefix);
std::string checkpoint_key(std::string_view prefix);
std::string election_name(std::string_view prefix);
std::string fence_key(std::string_view prefix);
std::string flows_key(std::string_view prefix);
// Returns the prefixes to which such keys belong.
std::set<std::string> copies_in(const std::vector<client::KeyValue>& records);

std::string encode(const Checkpoint& checkpoint);
// Error: Corrupt.
Result<Checkpoint> decode_checkpoint(std::string_view value);

}  // namespace witan::mirror
