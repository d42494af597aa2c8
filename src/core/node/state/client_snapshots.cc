#include "core/node/state/client_snapshots.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "core/node/state/upkeep.h"

namespace witan::node {

namespace {

// True if the member has no room for its compacted versions. Without a quota, they may double the state.
bool has_too_much_compacted(const store::Store& store) {
  constexpr int64_t kLeastRoom = int64_t{1} << 30;
  const store::Usage usage = store.usage();
  const int64_t quota = store.settings().memory_quota_bytes;
  if (quota <= 0) return usage.compacted_bytes > std::max(kLeastRoom, used_bytes(usage));
  return awaits_compaction(store);
}

}  // namespace

// The snapshot is measured first, in slices, because clients receive its size at the beginning. The first slice runs at
// once, because the snapshot must contain the present state.
void ClientSnapshots::open(store::Store& store, ClientId client, Function<void(Answer<OpenedSnapshot>)> done) {
  long_work_.answer<OpenedSnapshot>(
      client,
      [this, revision = store.revision(), compacted = store.compacted(), keys = store.usage().keys,
       encoder = std::make_unique<store::SnapshotEncoder>(store)]() mutable -> std::optional<OpenedSnapshot> {
        constexpr size_t kSlice = size_t{128} << 10;
        if (!encoder->measure(kSlice)) return std::nullopt;
        const OpenedSnapshot opened{.id = ++last_id_, .bytes = encoder->size(), .revision = revision, .keys = keys};
        snapshots_.emplace(opened.id, Snapshot{std::move(encoder), compacted, loop_.now(), loop_.now() + kGrace});
        return opened;
      },
      std::move(done));
}

void ClientSnapshots::read(ClientId client, uint64_t id, size_t max_bytes, Function<void(Answer<Blob>)> done) {
  const auto reply = subscribers_.reply_to(client, std::move(done));
  if (!snapshots_.contains(id)) return reply(std::unexpected(state_replaced()));
  long_work_.add(
      [this, id, max_bytes, reply] {
        const auto it = snapshots_.find(id);
        if (it == snapshots_.end()) return true;  // the client has closed the snapshot
        std::optional<Answer<Blob>> piece = read_slice(it->second, max_bytes);
        if (!piece) return false;
        reply(std::move(*piece));
        return true;
      },
      [reply] { reply(std::unexpected(state_replaced())); });
}

std::optional<Answer<Blob>> ClientSnapshots::read_slice(Snapshot& snapshot, size_t max_bytes) {
  if (!snapshot.why_cancelled.empty()) {
    return Answer<Blob>(std::unexpected(NotApplied{Refusal::Other, std::string(snapshot.why_cancelled)}));
  }
  std::string bytes;
  const bool more = snapshot.encoder != nullptr && snapshot.encoder->next(max_bytes, bytes);
  if (!more) snapshot.encoder = nullptr;
  // A slice that has skipped newer keys counts in full, because its small result is not the fault of the client.
  const auto progress = static_cast<int64_t>(std::max(max_bytes, bytes.size()));
  const Duration earned = Duration(seconds(1)) * progress / kLeastBytesPerSecond;
  snapshot.last_read = loop_.now();
  snapshot.deadline = std::min(snapshot.deadline + earned, snapshot.last_read + kGrace);
  if (more && bytes.empty()) return std::nullopt;
  return Answer<Blob>(Blob(bytes));
}

// From nine tenths of the quota on, writes wait for a new compaction, with or without a snapshot.
bool ClientSnapshots::pins_within_quota(const store::Store& store) const {
  if (std::ranges::none_of(snapshots_, [&](const auto& one) { return one.second.pins_compacted(store); })) return false;
  const store::Usage usage = store.usage();
  const int64_t quota = store.settings().memory_quota_bytes;
  const bool needs_compaction = used_bytes(usage) > quota - quota / 10 && usage.history_bytes > quota / 8;
  return !needs_compaction && used_bytes(usage) + usage.compacted_bytes <= quota;
}

void ClientSnapshots::expire(const store::Store& store) {
  if (snapshots_.empty()) return;
  const Instant now = loop_.now();
  const bool needs_memory = has_too_much_compacted(store) && !pins_within_quota(store);
  for (auto& [id, snapshot] : snapshots_) {
    if (snapshot.encoder == nullptr) continue;
    if (!needs_memory || !snapshot.pins_compacted(store)) snapshot.deadline = now + kGrace;
    if (now >= snapshot.deadline) {
      cancel(snapshot,
             "the backup was cancelled, because it was read slowly while writes needed its memory: save it to a faster "
             "disk, or raise --memory-quota");
    } else if (now - snapshot.last_read >= kLongestPause) {
      cancel(snapshot, "the backup was cancelled, because it was not read for an hour: check the disk of its client");
    }
  }
}

void ClientSnapshots::cancel(Snapshot& snapshot, std::string_view why) {
  logger_.warn("{}", why);
  snapshot.encoder = nullptr;
  snapshot.why_cancelled = why;
}

}  // namespace witan::node
