#include "services/undo/ancestry.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "core/auth/signing.h"

namespace witan::undo {

namespace {

using RestoreSpan = store::SkippedRevisions::Span;

std::string secret_digest_of(const store::Past& past) {
  const std::string& secret = past.access_settings().secret;
  return secret.empty() ? "" : auth::keyed_digest(secret, "ancestry");
}

std::vector<RestoreSpan> restores_of(const store::Past& past) {
  std::vector<RestoreSpan> restores(past.skipped().spans.begin(), past.skipped().spans.end());
  std::erase_if(restores, [](const RestoreSpan& span) { return span.before == Revision(0); });
  return restores;
}

// Unrelated clusters have other random secrets, and do not create a key in the same revision and millisecond.
bool has_common_origin(const store::Past& backup, const Ancestry& cluster) {
  if (!cluster.secret_digest.empty() && cluster.secret_digest == secret_digest_of(backup)) return true;
  return std::ranges::any_of(cluster.old_keys, [&](const Creation& creation) {
    return std::ranges::any_of(backup.lives(creation.key, backup.revision()), [&](const store::KeyLife& life) {
      return life.last->create_revision == creation.revision && life.last->created.time().ms == creation.time_ms;
    });
  });
}

// A state records its last restores. So the record of an ancestor equals the cluster's record without the newer
// entries. A copy for tests fails this comparison, because the cluster lacks the restore that has made the copy.
bool precedes_a_restore(const store::Past& backup, const std::vector<RestoreSpan>& restores) {
  const auto is_equal = [](const RestoreSpan& a, const RestoreSpan& b) {
    return a.after == b.after && a.before == b.before;
  };
  const size_t capacity = backup.skipped().spans.size();
  std::vector<RestoreSpan> earlier = restores_of(backup);
  for (size_t later = 1; later <= restores.size() && later < capacity; ++later) {
    earlier.resize(std::min(earlier.size(), capacity - later));  // the cluster has dropped its oldest entries
    if (!std::ranges::equal(earlier, std::span(restores).subspan(later), is_equal)) continue;
    // A source that still took writes after the restore was not replaced, and is now a cluster of its own.
    const Revision jump = restores[later - 1].before;
    const int64_t last_write_ms = backup.time_of(backup.revision()).ms;
    return jump < store::kFirstClockRevision || last_write_ms <= jump.value / store::kRevisionsPerMs;
  }
  return false;
}

}  // namespace

Ancestry ancestry_of(const store::Past& past) {
  constexpr size_t kExaminedKeys = 4096;  // bounds the pause of the state's loop
  constexpr size_t kOldKeys = 32;         // one key that the backup also has is enough
  constexpr size_t kLongestKey = 1024;
  Ancestry ancestry{.secret_digest = secret_digest_of(past), .restores = restores_of(past)};
  if (ancestry.restores.empty()) return ancestry;
  for (const std::string_view key : past.keys({}, kExaminedKeys)) {
    // A key that was deleted by mistake is in the history, and serves as well.
    const store::Version* const old = past.version(key, past.oldest());
    if (old == nullptr || old->create_revision > ancestry.restores.front().after) continue;
    const int64_t time_ms = old->created.time().ms;  // 0 for a key that was imported from etcd
    if (time_ms > 0 && key.size() <= kLongestKey)
      ancestry.old_keys.push_back({std::string(key), old->create_revision, time_ms});
    if (ancestry.old_keys.size() == kOldKeys) break;
  }
  return ancestry;
}

// The evidence for a relation comes first, because an ancestor differs from the cluster in most of the later tests.
bool is_foreign(const store::Past& backup, uint64_t backup_cluster, const ClusterFacts& cluster) {
  const Ancestry& ancestry = cluster.newest.ancestry;
  const int64_t end_ms = backup.time_of(backup.revision()).ms;
  if (end_ms != 0 && end_ms == cluster.time_of_end_ms) return false;
  if (precedes_a_restore(backup, ancestry.restores) && has_common_origin(backup, ancestry)) return false;

  if (backup_cluster != 0 && backup_cluster != cluster.id) return true;
  const uint64_t history = backup.backups().history;
  if (history != 0 && cluster.newest.history) return history != *cluster.newest.history;
  const std::string digest = secret_digest_of(backup);
  if (!digest.empty() && !ancestry.secret_digest.empty() && digest != ancestry.secret_digest) return true;
  return backup.revision() > cluster.newest.current || (end_ms != 0 && cluster.time_of_end_ms != 0);
}

}  // namespace witan::undo
