#include "core/store/past.h"

#include <algorithm>
#include "core/store/authorize.h"
#include "core/store/path.h"
#include "core/store/restore_step.h"
#include "core/store/revert.h"
#include "core/store/state.h"

namespace witan::store {

namespace {

const VersionChain* chain_in(const Index& index, std::string_view key) {
  const Index::Cursor cursor = index.lower_bound(key);
  return !cursor.done() && cursor.key().view() == key ? &cursor.chain() : nullptr;
}

}  // namespace

Past::Past(const Store& store, const Permit* permit, StampLead lead)
    : store_(store), state_(*store.state_), permit_(permit), lead_(lead) {}

Revision Past::revision() const { return state_.revision; }
Revision Past::oldest() const { return std::max(state_.compacted, Revision(1)); }
uint32_t Past::level() const { return state_.level(); }
const BackupRecord& Past::backups() const { return state_.backups; }
const SkippedRevisions& Past::skipped() const { return state_.restore.skipped; }
const auth::Settings& Past::access_settings() const { return store_.access()->settings; }
int64_t Past::memory() const { return present_memory(state_); }
int64_t Past::memory_quota() const { return state_.settings.memory_quota_bytes; }
StampLead Past::stamp_lead(WallTime now) const { return lead_.with(state_.largest_stamp, now); }

WallTime Past::time_of(Revision revision) const {
  // The empty state after a bootstrap stands for all earlier times, as revision 1 does.
  if (revision <= state_.compacted && has_compacted_no_write(state_)) return {};
  return revision < state_.history.first() ? WallTime{} : state_.history.at(revision).stamp;
}

std::optional<Revision> Past::revision_at(WallTime time) const {
  if (time < time_of(oldest())) return std::nullopt;
  return state_.history.as_of(time, oldest());
}

// Predicts the worst case of the two compactions by size (core S3). From nine tenths of the memory quota on, the leader
// may cut the history to a twentieth of the quota. Above `history_bytes`, only half of that limit counts as safe.
bool Past::keeps(Revision revision, int64_t bytes, const RevertForecast& earlier) const {
  bytes += earlier.history;
  const int64_t quota = state_.settings.memory_quota_bytes;
  const int64_t needed = state_.history.bytes_after(revision) + bytes;
  const bool is_memory_short = quota > 0 && store_.usage().memory_bytes + earlier.memory + bytes >= quota / 10 * 9;
  const bool is_history_full = state_.history.bytes_after(oldest()) + bytes > state_.settings.history_bytes;
  const bool is_cut_for_memory = is_memory_short && needed > quota / 20;
  const bool is_cut_for_length = is_history_full && needed > state_.settings.history_bytes / 2;
  return !is_cut_for_memory && !is_cut_for_length;
}

const ChangeBatch& Past::batch(Revision revision) const { return *state_.history.at(revision).batch; }

std::vector<std::string_view> Past::paths_with_new_traits(Revision revision) const {
  const ZnodeHistory& records = state_.znode_history;
  const uint64_t end = records.first_after(revision);
  std::vector<std::string_view> paths;
  for (uint64_t number = records.first_after(revision - 1); number < end; ++number) {
    paths.push_back(records.at(number).path.view());
  }
  return paths;
}

std::vector<std::string_view> Past::keys(const KeyRangeView& range, size_t limit) const {
  std::vector<std::string_view> out;
  for (Index::Cursor cursor = state_.index.lower_bound(range.begin);
       out.size() < limit && !cursor.done() && range.contains(cursor.key()); cursor.next()) {
    out.push_back(cursor.key().view());
  }
  return out;
}

std::vector<std::string_view> Past::parents(const KeyRangeView& range, size_t limit) const {
  std::vector<std::string_view> out;
  if (range.contains("/")) out.emplace_back("/");
  const auto& rows = state_.directories.rows();
  auto row = rows.upper_bound(range.begin);
  if (rows.find(range.begin) != nullptr) --row;  // gives the lower bound
  for (; out.size() < limit && row != rows.end() && range.contains(row->first); ++row) {
    if (row->first.view() != "/") out.push_back(row->first.view());
  }
  return out;
}

// The number of children has no history, so an earlier revision needs a search for a descendant that existed then. The
// search is bounded, because no command is applied meanwhile.
bool Past::was_parent(std::string_view path, Revision at) const {
  constexpr size_t kExaminedKeys = 16'384;
  if (path == "/") return true;
  if (!is_znode(path)) return false;
  if (at == revision()) return state_.directories.of(path).children > 0;
  const std::string below = std::string(path) + '/';
  Index::Place place = state_.index.seek(below, at);
  for (size_t i = 0; i < kExaminedKeys && place.found() && place.key().view().starts_with(below); ++i) {
    if (state_.index.existed(place, at) && is_znode(place.key())) return true;
    state_.index.advance(place, at);
  }
  return false;
}

const Version* Past::version(std::string_view key, Revision at) const {
  const VersionChain* const chain = chain_in(state_.index, key);
  return chain == nullptr ? nullptr : chain->at(at);
}

// A null version in the chain is a tombstone, which ends a life.
std::vector<KeyLife> Past::lives(std::string_view key, Revision at) const {
  const VersionChain* const chain = chain_in(state_.index, key);
  std::vector<KeyLife> out;
  const Version* last = nullptr;
  for (size_t i = 0; chain != nullptr && i < chain->size() && chain->revision_of(i) <= at; ++i) {
    if (last != nullptr && chain->version_of(i) == nullptr) out.push_back({last, chain->revision_of(i)});
    last = chain->version_of(i);
  }
  if (last != nullptr) out.push_back({last, Revision(0)});
  return out;
}

Revision Past::last_change(std::string_view key) const {
  const VersionChain* const chain = chain_in(state_.index, key);
  return chain == nullptr ? Revision(0) : chain->latest_revision();
}

Revision Past::traits_since() const { return level() >= kFeatureOfRecovery ? state_.znode_history_since : revision(); }

ZnodeTraits Past::traits(std::string_view key, Revision at) const {
  if (is_hidden(key)) return {};
  const ZnodeRow* const former = state_.znode_history.row_at(key, at);
  const ZnodeRow row = former != nullptr ? *former : state_.znode_rows.of(key);
  return {std::string(row.acl.view()), row.acl_version, row.kind, row.kind == ZnodeKind::Ttl ? row.ttl_ms : 0};
}

int64_t Past::sequence(std::string_view path) const { return state_.directories.of(path).created; }

int64_t Past::highest_sequence(std::string_view path) const {
  return std::min(Revert::kMaxSequence, std::max(sequence(path), state_.znode_history.highest_sequence(path)));
}

// A znode that was deleted at `since` is not visible at that revision, so only the ACLs of later deletions count.
bool Past::may_read(const KeyRangeView& range, Revision since) const {
  return permit_ == nullptr || permit_->allows_past(range, since + 1);
}

bool Past::may_write(const RevertedKey& item) const { return permit_ == nullptr || permit_->allows(item); }

bool Past::may_set_parent_acl(std::string_view path) const {
  return permit_ == nullptr || permit_->allows_parent_acl(path);
}

bool Past::may_do_everything() const {
  return permit_ == nullptr || permit_->rights() == nullptr || permit_->rights()->is_root();
}

}  // namespace witan::store
