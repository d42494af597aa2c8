#include "core/store/history_builder.h"

#include <algorithm>
#include <utility>

#include <absl/container/flat_hash_set.h>
#include <fmt/format.h>

#include "core/store/derived.h"
#include "foundation/base/printable.h"

namespace witan::store {
namespace {

constexpr Revision kFirstChange(2);  // an empty store has revision 1

std::string key_for_error(std::string_view key) { return printable(key.substr(0, 200)); }

// Checks what the snapshot decoder checks, so that a snapshot of the new store can be read.
Result<VersionRef> version_after(const BuiltChange& change) {
  if (change.deletes) return VersionRef();
  if (change.created < kFirstChange || change.created > change.revision || change.version < 1 ||
      change.version > StoreBuilder::FromHistory::kMaxRevision.value) {
    return fail(Code::Invalid, fmt::format("the key {} has version {} and the create revision {} at revision {}",
                                           key_for_error(change.key), change.version, change.created, change.revision));
  }
  auto* const version = new_version(Blob::with_front(change.value));
  version->create_revision = change.created;
  version->mod_revision = change.revision;
  version->version = change.version;
  version->lease = change.lease;
  return VersionRef(version);
}

void keep_last_change_of_each_key(ChangeBatch& batch) {
  if (batch.changes.size() < 2) return;
  absl::flat_hash_set<std::string_view> later;
  decltype(batch.changes) kept;
  for (auto change = batch.changes.rbegin(); change != batch.changes.rend(); ++change) {
    if (later.insert(change->key.view()).second) kept.push_back(*change);
  }
  std::ranges::reverse(kept);
  batch.changes = std::move(kept);
}

}  // namespace

StoreBuilder::FromHistory::FromHistory(Revision compacted) : state_(*store_->state_) {
  state_.compacted = state_.trimmed = compacted;
  state_.history.start_at(std::max(compacted, kFirstChange));
}

StoreBuilder::FromHistory::~FromHistory() = default;

// A change below the compacted revision has no history, and goes directly into the index. Later changes are collected
// in one batch for each revision.
Result<> StoreBuilder::FromHistory::add(const BuiltChange& change) {
  if (change.revision < std::max(last_, kFirstChange) || change.revision > kMaxRevision) {
    return fail(Code::Invalid, fmt::format("revision {} follows revision {}", change.revision, last_));
  }
  if (change.revision >= state_.compacted) TRY(advance_to(change.revision));
  last_ = change.revision;
  if (change.key.empty()) return {};
  VersionRef version = TRY(version_after(change));
  // Only the newest version of a key is visible at the compacted revision.
  if (change.revision <= state_.compacted) drop(change.key);
  if (batch_ != nullptr) {
    batch_->changes.push_back({.key = Blob(change.key), .after = std::move(version)});
  } else if (version) {
    set(Blob(change.key), change.revision, std::move(version));
  }
  return {};
}

// Opens the batch of `revision`. Only the batch of the compacted revision may have no record.
Result<> StoreBuilder::FromHistory::advance_to(Revision revision) {
  while (batch_ == nullptr || batch_->revision < revision) {
    close_batch();
    const Revision next = state_.history.last() + 1;
    if (next < revision && next != state_.compacted) {
      return fail(Code::Invalid, fmt::format("the history lacks revision {}", next));
    }
    batch_ = std::make_shared<ChangeBatch>();
    batch_->revision = next;
  }
  return {};
}

// Applies the open batch to the index, and appends the batch to the history, with the previous version of each key.
void StoreBuilder::FromHistory::close_batch() {
  if (batch_ == nullptr) return;
  const Revision revision = batch_->revision;
  keep_last_change_of_each_key(*batch_);
  for (Change& change : std::exchange(batch_->changes, {})) {
    if (const Index::Place place = state_.index.find(change.key); place.found()) {
      change.key = place.key();
      change.before = place.chain().latest_ref();
    }
    // The key was created and deleted in this revision. A deletion at the compacted revision stays for watches.
    if (!change.before && !change.after && revision != state_.compacted) continue;
    set(change.key, revision, change.after);
    batch_->changes.push_back(std::move(change));
  }
  state_.revision = revision;
  state_.history.append(std::exchange(batch_, nullptr), WallTime{});
}

void StoreBuilder::FromHistory::set(const Blob& key, Revision revision, VersionRef version) {
  Index::Place place = state_.index.find(key);
  if (!place.found()) state_.index.insert(place, key);
  const bool was_live = place.chain().is_live();
  place.chain().push(revision, std::move(version));
  if (place.chain().is_live() != was_live) state_.index.add_live(place, was_live ? -1 : 1);
}

// Before the first batch is closed, each key of the index has one live version.
void StoreBuilder::FromHistory::drop(std::string_view key) {
  Index::Place place = state_.index.find(key);
  if (!place.found()) return;
  place.chain().pop(place.chain().latest_revision());
  state_.index.add_live(place, -1);
  state_.index.erase(place);
}

Result<> StoreBuilder::FromHistory::add_lease(LeaseId id, int64_t ttl_ms) {
  if (id == LeaseId(0) || state_.leases.find(id) != nullptr) {
    return fail(Code::Invalid, fmt::format("the id of the lease {:x} is 0 or taken", id.value));
  }
  state_.leases.insert(id, {.ttl_ms = std::clamp(ttl_ms, state_.settings.min_lease_ttl_ms, LeaseTable::kMaxTtlMs)});
  return {};
}

Result<> StoreBuilder::FromHistory::set_access(const auth::Tables& tables) {
  state_.first_level = state_.marked_level = kFeatureOfAccess;
  if (state_.access.restore(auth::encode(tables))) return {};
  return fail(Code::Invalid, fmt::format("users and roles need more than {} MiB", auth::kMaxTablesBytes >> 20));
}

Result<std::unique_ptr<Store>> StoreBuilder::FromHistory::finish() {
  if (state_.compacted >= kFirstChange && last_ < state_.compacted) TRY(advance_to(state_.compacted));
  close_batch();
  for (Index::Cursor cursor = state_.index.lower_bound(""); !cursor.done(); cursor.next()) {
    const Version* const version = cursor.chain().latest();
    if (version == nullptr || version->lease == LeaseId(0) || state_.leases.find(version->lease) != nullptr) continue;
    return fail(Code::Invalid, fmt::format("the key {} belongs to the lease {:x}, which does not exist",
                                           key_for_error(cursor.key()), version->lease.value));
  }
  if (const auto wrong = derive(state_, {})) return fail(Code::Invalid, std::string(*wrong));
  return std::move(store_);
}

}  // namespace witan::store
