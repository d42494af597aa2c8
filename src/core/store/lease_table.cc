#include "core/store/lease_table.h"

#include <algorithm>

#include "core/store/accounting.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

Digest digest_of_row(LeaseId id, const LeaseRow& row) {
  RowHash hash(RowHash::Kind::Lease);
  hash.number(id.value).number(static_cast<uint64_t>(row.kind)).number(row.ttl_ms).number(row.remaining_ms);
  if (row.generation != 0 || row.ending) hash.number(row.generation);  // only sessions have a generation
  if (row.ending) hash.number(uint64_t{1});
  if (row.owner != 0) hash.number(uint64_t{2}).number(uint64_t{row.owner});
  if (!row.holder.empty()) hash.number(uint64_t{3}).bytes(row.holder.bytes());
  return hash.value();
}

bool counts_for_owner(const LeaseRow& row) { return row.owner != 0 && row.kind != LeaseKind::ZooKeeper; }

}  // namespace

bool LeaseTable::has(LeaseId id, LeaseKind kind) const {
  const LeaseRow* const row = rows_.find(id);
  return row != nullptr && row->kind == kind && !row->ending;
}

size_t LeaseTable::owned_by(uint32_t owner) const {
  const auto found = owned_.find(owner);
  return found == owned_.end() ? 0 : found->second;
}

LeaseId LeaseTable::allocate() {
  // Ids increase as in etcd, so that keys named after leases are in the order of the grants. The base is far above the
  // small ids that users choose.
  constexpr int64_t kBase = int64_t{0x6d00} << 48;
  for (;;) {
    const LeaseId id(kBase + static_cast<int64_t>(++allocated_));
    if (rows_.find(id) == nullptr) return id;
  }
}

LeaseId LeaseTable::allocate_session(uint32_t member_number, uint32_t salt) {
  const uint64_t top = uint64_t{member_number & 0xff} << 56 | uint64_t{salt & 0xffffff} << 32;
  for (;;) {
    const LeaseId id(static_cast<int64_t>(top | (++allocated_ & UINT32_MAX)));
    if (id != LeaseId(0) && rows_.find(id) == nullptr) return id;
  }
}

void LeaseTable::skip_ids_by_clock(WallTime stamp) {
  // More leases than a cluster grants in a millisecond. The number is odd, so that the low 32 bits, which the ids of
  // ZooKeeper's sessions use, repeat as late as possible.
  constexpr uint64_t kLeasesPerMs = 127;
  constexpr int64_t kLatestMs = 9'000'000'000'000;  // the year 2255; a wrong clock must not use up the ids
  skip_ids(static_cast<uint64_t>(std::clamp<int64_t>(stamp.ms, 0, kLatestMs)) * kLeasesPerMs);
}

void LeaseTable::insert(LeaseId id, LeaseRow row) {
  row.holder = share(row.holder);
  rows_.insert(id, row);
  ++counts_[static_cast<size_t>(row.kind)];
  if (counts_for_owner(row)) ++owned_[row.owner];
  if (row.ending) {
    ending_.insert(id);
  } else if (row.kind == LeaseKind::ZooKeeper) {
    ++sessions_;
  }
  digest_.add(digest_of_row(id, row));
}

void LeaseTable::erase(LeaseId id) {
  CHECK(!keys_.contains(id), "lease {} still owns keys", id.value);
  const LeaseRow& row = *rows_.find(id);
  if (counts_for_owner(row) && --owned_[row.owner] == 0) owned_.erase(row.owner);
  if (row.ending) {
    ending_.erase(id);
  } else if (row.kind == LeaseKind::ZooKeeper) {
    --sessions_;
  }
  digest_.remove(digest_of_row(id, row));
  --counts_[static_cast<size_t>(row.kind)];
  unshare(row.holder);
  rows_.erase(id);
}

void LeaseTable::checkpoint(LeaseId id, int64_t remaining_ms) {
  if (ending_.contains(id)) return;
  LeaseRow* const row = rows_.edit(id);
  if (row == nullptr) return;
  digest_.remove(digest_of_row(id, *row));
  // The remaining time is at most the TTL, even if the leader reports more.
  row->remaining_ms = remaining_ms <= 0 || remaining_ms >= row->ttl_ms ? 0 : remaining_ms;
  digest_.add(digest_of_row(id, *row));
}

void LeaseTable::begin_ending(LeaseId id) {
  if (!ending_.insert(id).second) return;
  LeaseRow* const row = rows_.edit(id);
  digest_.remove(digest_of_row(id, *row));
  row->ending = true;
  row->remaining_ms = 0;
  if (row->kind == LeaseKind::ZooKeeper) --sessions_;
  digest_.add(digest_of_row(id, *row));
}

std::optional<LeaseId> LeaseTable::next_ending(LeaseId after) const {
  if (ending_.empty()) return std::nullopt;
  const auto next = ending_.upper_bound(after);
  return next == ending_.end() ? *ending_.begin() : *next;
}

uint64_t LeaseTable::reattach(LeaseId id, int64_t ttl_ms) {
  LeaseRow* const row = rows_.edit(id);
  digest_.remove(digest_of_row(id, *row));
  if (ttl_ms > 0) row->ttl_ms = std::min(ttl_ms, kMaxTtlMs);
  row->remaining_ms = 0;
  const uint64_t generation = ++row->generation;
  digest_.add(digest_of_row(id, *row));
  return generation;
}

void LeaseTable::set_holder(LeaseId id, const LeaseHolder& holder) {
  LeaseRow* const row = rows_.edit(id);
  digest_.remove(digest_of_row(id, *row));
  unshare(row->holder);
  row->holder = share(holder);
  digest_.add(digest_of_row(id, *row));
}

LeaseHolder LeaseTable::share(const LeaseHolder& holder) {
  if (holder.empty()) return {};
  const auto [shared, is_new] = holders_.try_emplace(holder, 0);
  if (is_new) holder_bytes_ += bytes_of(holder.bytes());
  ++shared->second;
  return shared->first;
}

void LeaseTable::unshare(const LeaseHolder& holder) {
  if (holder.empty()) return;
  const auto shared = holders_.find(holder);
  --shared->second;
  if (shared->second > 0) return;
  holder_bytes_ -= bytes_of(holder.bytes());
  holders_.erase(shared);
}

void LeaseTable::attach(LeaseId id, const Blob& key) {
  const LeaseRow* const row = rows_.find(id);
  CHECK(row != nullptr, "lease {} does not exist", id.value);
  if (!keys_[id].insert(key).second) return;
  keep(id, key, false);
  ++attached_;
  if (row->kind == LeaseKind::ZooKeeper) ++session_keys_;
}

void LeaseTable::detach(LeaseId id, std::string_view key) {
  const auto it = keys_.find(id);
  CHECK(it != keys_.end(), "lease {} owns no keys", id.value);
  const auto owned = it->second.find(key);
  CHECK(owned != it->second.end(), "lease {} does not own the key", id.value);
  keep(id, *owned, true);
  it->second.erase(owned);
  --attached_;
  if (rows_.find(id)->kind == LeaseKind::ZooKeeper) --session_keys_;
  if (it->second.empty()) keys_.erase(it);
}

std::vector<Blob> LeaseTable::keys(LeaseId id, size_t limit) const {
  const auto it = keys_.find(id);
  if (it == keys_.end()) return {};
  const Keys& all = it->second;
  if (limit >= all.size()) return {all.begin(), all.end()};
  std::vector<Blob> out;
  out.reserve(limit);
  for (auto key = all.begin(); out.size() < limit; ++key) out.push_back(*key);
  return out;
}

void LeaseTable::keep(LeaseId id, const Blob& key, bool owned) {
  if (walks_.empty()) return;
  std::erase_if(walks_, [](const std::weak_ptr<Walking>& walk) { return walk.expired(); });
  for (const std::weak_ptr<Walking>& walk : walks_) {
    const std::shared_ptr<Walking> walking = walk.lock();
    const bool passed = walking->passed && key.view() <= walking->passed->view();
    if (walking->id == id && !passed) walking->kept.try_emplace(key, owned);
  }
}

LeaseTable::KeyWalk::KeyWalk(LeaseTable& table, LeaseId id)
    : table_(&table), walking_(std::make_shared<Walking>(Walking{.id = id, .passed = {}, .kept = {}})) {
  table.walks_.push_back(walking_);
}

std::vector<Blob> LeaseTable::KeyWalk::next(size_t limit) {
  std::vector<Blob> out;
  Walking& walk = *walking_;
  const Keys none;
  const auto owned = table_->keys_.find(walk.id);
  const Keys& keys = owned == table_->keys_.end() ? none : owned->second;
  auto live = walk.passed ? keys.upper_bound(walk.passed->view()) : keys.begin();
  while (out.size() < limit) {
    const auto kept = walk.kept.begin();
    if (kept == walk.kept.end() || (live != keys.end() && live->view() < kept->first.view())) {
      if (live == keys.end()) break;
      out.push_back(*live++);
      walk.passed = out.back();
      continue;
    }
    if (live != keys.end() && live->view() == kept->first.view()) ++live;
    walk.passed = kept->first;
    if (kept->second) out.push_back(kept->first);
    walk.kept.erase(kept);
  }
  return out;
}

LeaseInfo LeaseTable::info_of(LeaseId id, const LeaseRow& row) const {
  const auto it = keys_.find(id);
  return {.id = id,
          .kind = row.kind,
          .ttl_ms = row.ttl_ms,
          .remaining_ms = row.remaining_ms,
          .keys = it == keys_.end() ? 0 : it->second.size(),
          .generation = row.generation,
          .owner = row.owner,
          .holder = row.holder};
}

std::optional<LeaseInfo> LeaseTable::info(LeaseId id) const {
  const LeaseRow* const row = rows_.find(id);
  if (row == nullptr || row->ending) return std::nullopt;
  return info_of(id, *row);
}

std::vector<LeaseInfo> LeaseTable::list(std::optional<LeaseId> after, size_t limit) const {
  std::vector<LeaseInfo> out;
  for (auto it = after ? rows_.upper_bound(*after) : rows_.begin(); it != rows_.end() && out.size() < limit; ++it) {
    if (!it->second.ending) out.push_back(info_of(it->first, it->second));
  }
  return out;
}

int64_t LeaseTable::memory_bytes() const {
  // Shares of B-tree nodes and hash slots (measured).
  return static_cast<int64_t>(rows_.size() * 48 + keys_.size() * 64 + attached_ * 16 + holders_.size() * 24) +
         holder_bytes_;
}

}  // namespace witan::store
