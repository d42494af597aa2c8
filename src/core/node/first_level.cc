#include "core/node/first_level.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "core/node/membership.h"
#include "core/node/state/snapshots.h"
#include "core/store/feature_level.h"
#include "core/store/path.h"

namespace witan::node {
namespace {

constexpr uint32_t kOlder = store::kFeatureOfZnodes;  // a93e439
constexpr uint32_t kNewer = store::kFeatureOfConsul;  // 2e35ca0

// An entry that cannot be decoded is no evidence. Its error is reported when the entry is applied.
std::optional<store::Command> command_in(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::Command) return {};
  auto command = store::decode(entry.data.view());
  return command ? std::optional(std::move(*command)) : std::nullopt;
}

std::optional<uint32_t> mark_in(const raft::Entry& entry) { return command_in(entry).and_then(store::marked_level); }

bool stops_older_release(const raft::Entry& entry) {
  return entry.kind == raft::EntryKind::Command && store::needed_level(entry.data.view()) > kOlder;
}

// False if both levels apply the entry alike in every state.
bool may_differ(const raft::Entry& entry) {
  const auto command = command_in(entry);
  if (!command) return false;
  if (const auto* const txn = std::get_if<store::ZnodeTxn>(&command->body)) {
    return std::ranges::any_of(txn->operations, [](const store::ZnodeOperation& operation) {
      const auto* const set = std::get_if<store::SetZnode>(&operation.what);
      return set != nullptr && set->path == store::kConfigZnode;
    });
  }
  return std::holds_alternative<store::LeaseRevoke>(command->body) ||
         std::holds_alternative<store::SessionOpen>(command->body);
}

// ---- The replay at one level ---------------------------------------------------------------------

// Whether the sender of an operation has seen this state: the operation names a lease or the revision of a key, which
// only a server can tell a client.
struct SeenIn {
  const store::Store& store;

  bool has(store::LeaseId id, store::LeaseKind kind) const {
    const auto lease = store.lease(id);
    return lease && lease->kind == kind;
  }
  bool operator()(const store::Put& put) const { return has(put.lease, put.lease_kind); }
  bool operator()(const store::LeaseRevoke& revoke) const { return has(revoke.id, revoke.kind); }
  bool operator()(const store::SessionAttach& attach) const { return has(attach.id, store::LeaseKind::ZooKeeper); }
  bool operator()(const store::Compare& compare) const {
    if (!compare.range.single || compare.relation != store::Relation::Equal) return false;
    const store::VersionRef key = store.get(compare.range.begin);
    if (!key) return false;
    return (compare.target == store::CompareTarget::ModRevision && compare.number == key->mod_revision.value) ||
           (compare.target == store::CompareTarget::CreateRevision && compare.number == key->create_revision.value);
  }
  bool operator()(const store::Operation& operation) const { return std::visit(*this, operation.what); }
  bool operator()(const store::Txn& txn) const {
    return std::ranges::any_of(txn.compares, *this) || std::ranges::any_of(txn.success, *this);
  }
  bool operator()(const store::Command& command) const {
    return has(command.header.session, store::LeaseKind::ZooKeeper) || std::visit(*this, command.body);
  }
  bool operator()(const auto&) const { return false; }
};

// The result of one entry.
struct ReplayStep {
  bool seen = false;    // see SeenIn; refers to the state before the entry
  bool ending = false;  // a lease waits for a LeaseCleanup
  bool has_quota = false;
  uint64_t digest = 0;
  store::Revision revision;
  WallTime stamp;
};
using Replay = std::vector<ReplayStep>;

Result<std::unique_ptr<store::Store>> state_before(const StoredLog& log) {
  auto newest = TRY(load_newest(log.snapshots));
  return newest ? std::move(newest->store) : std::make_unique<store::Store>();
}

Replay replay_at(uint32_t level, std::unique_ptr<store::Store> store, std::span<const raft::Entry> entries) {
  store->assume_first_level(level);
  Replay steps;
  steps.reserve(entries.size());
  for (const raft::Entry& entry : entries) {
    const auto command = command_in(entry);
    const bool seen = command && SeenIn{*store}(*command);
    if (command) store->apply(entry.index.value, *command, false);
    while (store->compact_step(SIZE_MAX)) {
    }
    steps.push_back({.seen = seen,
                     .ending = store->next_ending(store::LeaseId(0)).has_value(),
                     .has_quota = store->settings().memory_quota_bytes > 0,
                     .digest = store->digest().low,
                     .revision = store->revision(),
                     .stamp = store->largest_stamp()});
  }
  return steps;
}

// ---- Evidence ------------------------------------------------------------------------------------

// The levels whose state a sender has seen. Only the first such entry of a term counts, because a term has one leader,
// and because a number may match by chance after the two states have moved apart.
std::set<uint32_t> levels_seen(std::span<const raft::Entry> entries, const Replay& older, const Replay& newer) {
  std::set<uint32_t> levels;
  raft::Term decided;
  for (size_t i = 0; i < entries.size(); ++i) {
    if (older[i].seen == newer[i].seen || entries[i].term == decided) continue;
    decided = entries[i].term;
    levels.insert(older[i].seen ? kOlder : kNewer);
  }
  return levels;
}

// The first record that a single founder publishes raises the version of the membership only in a93e439. That release
// is certain only while its process has run, because 2e35ca0 may have opened the directory later.
std::optional<uint32_t> level_of_founder(std::span<const raft::Entry> entries) {
  if (entries.front().index != raft::Index(1)) return {};
  const auto entry = std::ranges::find(entries.subspan(1), raft::EntryKind::Membership, &raft::Entry::kind);
  if (entry == entries.end()) return {};
  const auto published = raft::decode_configuration(entry->data.view());
  if (!published || published->members.size() != 1) return {};
  if (published->version == 0) return kNewer;
  return entry->term == entries.back().term ? std::optional(kOlder) : std::nullopt;
}

// 2e35ca0 logs a LeaseCleanup within milliseconds after the end of a large lease, and this log has none. So 2e35ca0
// wrote the log only if the member stopped in that moment. That case is considered if the log ends soon, if writes
// follow that would get other results, and if there is a quota, which 2e35ca0 sets by default.
bool cleanup_is_missing(const Replay& older, const Replay& newer, size_t parted) {
  constexpr int64_t kCleanupWithin_ms = 1000;
  const auto ended = std::ranges::find_if(newer, &ReplayStep::ending);
  if (ended == newer.end()) return false;
  const bool is_last_write = newer[parted].ending && older[parted].revision == older.back().revision &&
                             newer[parted].revision == newer.back().revision;
  return newer.back().stamp.ms - ended->stamp.ms > kCleanupWithin_ms || is_last_write || !ended->has_quota;
}

// Chooses the level from the replays of the same log at both levels. `parted` is the first entry after which their
// digests differ. The first piece of evidence that applies decides.
Result<uint32_t> compare_replays(const StoredLog& log, const Replay& older, const Replay& newer) {
  const auto parted = static_cast<size_t>(
      std::ranges::mismatch(older, newer, {}, &ReplayStep::digest, &ReplayStep::digest).in1 - older.begin());
  if (parted == older.size()) return kOlder;
  const raft::Index index = log.entries[parted].index;
  if (log.applied && log.applied->index >= index) return log.applied->first_level;
  const std::set<uint32_t> seen = levels_seen(log.entries, older, newer);
  if (seen.size() == 1) return *seen.begin();
  if (seen.empty() && log.applied) return log.applied->first_level;
  if (const auto founder = level_of_founder(log.entries)) return *founder;
  if (log.written_at != 0) return log.written_at;
  if (cleanup_is_missing(older, newer, parted)) return kOlder;
  return fail(Code::Refused,
              fmt::format("the releases a93e439 and 2e35ca0 apply entry {} of the log differently, and the data "
                          "directory does not show which of them ran last; nothing was changed. Name that release with "
                          "--written-by a93e439 or --written-by 2e35ca0 (the OLD program is 2e35ca0 if its --help "
                          "lists the command status). A wrong name can lose writes",
                          index));
}

// The level if no replay is needed to find it.
std::optional<uint32_t> evident_level(const store::Store& store, const StoredLog& log) {
  if (store.level_is_marked()) return store.first_level();
  if (const auto marked = first_mark(log.entries)) return marked;
  const bool newer_snapshot = store.applied_index() > 0 && store.first_level() == kNewer;
  const bool applied_as_newer = log.applied && log.applied->first_level == kNewer;
  if (newer_snapshot || applied_as_newer || std::ranges::any_of(log.entries, stops_older_release)) return kNewer;
  const raft::Index known = log.applied ? log.applied->index : raft::Index(0);
  const auto is_open = [&](const raft::Entry& entry) { return entry.index > known && may_differ(entry); };
  return std::ranges::any_of(log.entries, is_open) ? std::nullopt : std::optional(kOlder);
}

}  // namespace

std::optional<uint32_t> first_mark(std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    if (const auto level = mark_in(entry)) return level;
  }
  return {};
}

bool reaches_level(const store::Store& store, std::span<const raft::Entry> entries, uint32_t level) {
  const auto raises = [level](const raft::Entry& entry) { return mark_in(entry).value_or(0) >= level; };
  return store.level() >= level || std::ranges::any_of(entries, raises);
}

Result<> settle_first_level(std::unique_ptr<store::Store>& store, const StoredLog& log) {
  std::optional<uint32_t> level = evident_level(*store, log);
  if (!level) {
    const Replay older = replay_at(kOlder, std::exchange(store, nullptr), log.entries);
    auto again = TRY(state_before(log));
    const Replay newer = replay_at(kNewer, std::move(again), log.entries);
    level = TRY(compare_replays(log, older, newer));
    store = TRY(state_before(log));
  }
  store->assume_first_level(*level);
  return {};
}

}  // namespace witan::node
