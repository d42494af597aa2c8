#include "core/store/prefix_quotas.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/store/accounting.h"
#include "core/store/state.h"
#include "foundation/base/check.h"

namespace witan::store {

namespace {

// Returns the quota's part of the digest by which members compare their states (core S7). The usage is omitted: a
// member with a wrong usage soon accepts other writes, and the digest of the keys then differs.
Digest digest_of_quota(const PrefixQuota& quota) {
  RowHash hash(RowHash::Kind::PrefixQuota);
  hash.bytes(quota.prefix).number(quota.max_bytes).number(quota.max_keys);
  // These fields are hashed only if they are set, so that the digest below kFeatureOfTenants stays the same (core C5).
  if (quota.max_memory >= 0 || quota.excess != PrefixQuota::Excess()) {
    hash.number(quota.max_memory).number(quota.excess.bytes).number(quota.excess.keys).number(quota.excess.memory);
  }
  return hash.value();
}

int64_t counted_bytes(std::string_view key, const Version* version) {
  return version == nullptr ? 0 : static_cast<int64_t>(key.size() + version->value.size());
}

int64_t charge_of_version(std::string_view key, const Version* version) {
  return version == nullptr ? 0 : charge_of_key(key, version->value.size());
}

bool is_valid_quota(const QuotaChange& change, uint32_t level) {
  if (change.prefix.empty() || change.prefix.size() > PrefixQuota::kMaxPrefixBytes) return false;
  if (change.max_bytes < -1 || change.max_keys < -1 || change.max_memory < 0) return false;
  const bool in_registry = change.prefix.starts_with(kRegistryPrefix);
  if (level < kFeatureOfTenants) return !in_registry && !change.limits_memory;
  // The keys of the registry count only for memory, and some count under another name. Rejects the limits for which no
  // key would ever count.
  return !in_registry ||
         (change.max_bytes == -1 && change.max_keys == -1 && charged_name(change.prefix) == change.prefix);
}

// Returns the usage of `quota` above each of its limits. The usage is first capped at the limit plus the excess of the
// `old` quota, because the rest came from the reserve. Otherwise a script that sets the same quota again and again
// would turn the reserve into excess, and let the prefix grow each time.
PrefixQuota::Excess excess_of(const PrefixQuota& quota, const PrefixQuota& old) {
  const auto above = [](int64_t used, int64_t limit, int64_t old_limit, int64_t old_excess) {
    if (old_limit >= 0 && used - old_excess > old_limit) used = old_limit + old_excess;
    return limit < 0 ? 0 : std::max<int64_t>(used - limit, 0);
  };
  return {.bytes = above(quota.bytes, quota.max_bytes, old.max_bytes, old.excess.bytes),
          .keys = above(quota.keys, quota.max_keys, old.max_keys, old.excess.keys),
          .memory = above(quota.memory, quota.max_memory, old.max_memory, old.excess.memory)};
}

// Visits the entries of a table whose paths begin with `prefix`. For "/shop/" it also visits "/shop", whose metadata
// counts for that prefix (see metadata_name()).
void visit_rows_at(const auto& table, std::string_view prefix, const auto& visit) {
  for (const std::string_view path : {prefix.substr(0, prefix.size() - 1), prefix}) {
    if (const auto* const row = table.find(path)) visit(path, *row);
  }
  for (auto row = table.upper_bound(prefix); row != table.end() && row->first.view().starts_with(prefix); ++row) {
    visit(row->first.view(), row->second);
  }
}

// Sums the charges of the keys, hidden znodes (core T5), metadata and directories at `prefix` that count for `quota`.
int64_t charges_at(const State& state, std::string_view prefix, const PrefixQuota& quota) {
  int64_t sum = 0;
  const auto add = [&](std::string_view name, int64_t charge) { sum += quota.counts_memory_of(name) ? charge : 0; };
  for (Index::Cursor at = state.index.lower_bound(prefix); !at.done() && at.key().view().starts_with(prefix);
       at.next()) {
    add(at.key(), charge_of_version(at.key(), at.chain().latest()));
  }
  visit_rows_at(state.hidden.rows(), prefix, [&](std::string_view path, const HiddenRow& row) {
    add(path, charge_of_version(path, row.version.get()));
  });
  visit_rows_at(state.znode_rows.rows(), prefix, [&](std::string_view path, const ZnodeRow& row) {
    add(metadata_name(path), charge_of_row(path, row.acl.size()));
  });
  visit_rows_at(state.directories.rows(), prefix,
                [&](std::string_view path, const Directory&) { add(metadata_name(path), charge_of_directory(path)); });
  return sum;
}

}  // namespace

// ---- The table

Reason PrefixQuotas::apply(const QuotaChange& change) {
  if (!is_valid_quota(change, state_.level())) return Reason::BadArguments;
  auto row = std::ranges::lower_bound(rows_, change.prefix, {}, &PrefixQuota::prefix);
  const auto position = row - rows_.begin();
  const bool exists = row != rows_.end() && row->prefix == change.prefix;
  const bool removes = change.max_bytes == -1 && change.max_keys == -1 && !change.limits_memory;
  if (!exists && removes) return Reason::KeyNotFound;
  if (!exists && rows_.size() == PrefixQuota::kMaxQuotas) return Reason::QuotaExceeded;

  if (exists) {
    digest_.remove(digest_of_quota(*row));
  } else {
    row = rows_.insert(row, PrefixQuota{.prefix = std::string(change.prefix)});
    histories_.emplace(histories_.begin() + position);
    count_usage(*row);
  }
  if (removes) {
    rows_.erase(row);
    histories_.erase(histories_.begin() + position);
  } else {
    set_limits(static_cast<size_t>(position), change);
    digest_.add(digest_of_quota(*row));
  }
  link_rows();
  return Reason::None;
}

void PrefixQuotas::set_limits(size_t row, const QuotaChange& change) {
  PrefixQuota& quota = rows_[row];
  const PrefixQuota old = quota;
  quota.before_undo = {};
  quota.max_bytes = change.max_bytes;
  quota.max_keys = change.max_keys;
  quota.max_memory = change.limits_memory ? change.max_memory : -1;
  if (!change.limits_memory) {
    quota.memory = quota.history = 0;
    histories_[row].clear();
  } else if (old.max_memory < 0) {
    // settle() does not count while no prefix has a limit of memory.
    for (size_t kind = 0; kind < kLeaseKinds; ++kind) {
      counted_leases_[kind] = state_.leases.count(static_cast<LeaseKind>(kind));
    }
    quota.memory = present_memory(quota);
  }
  if (state_.level() >= kFeatureOfTenants) quota.excess = excess_of(quota, old);
}

void PrefixQuotas::record_excess() {
  for (PrefixQuota& quota : rows_) {
    digest_.remove(digest_of_quota(quota));
    quota.excess = excess_of(quota, {});
    digest_.add(digest_of_quota(quota));
  }
}

void PrefixQuotas::note_undo() {
  if (state_.level() < kFeatureOfTenants) return;
  for (PrefixQuota& quota : rows_) {
    PrefixQuota::Excess present = excess_of(quota, {});
    present.memory -= quota.history;  // raise_to() ignores a negative result
    quota.before_undo.raise_to(present);
  }
}

// A snapshot may be damaged, so the fields are validated. apply() appends the row, and the saved state then replaces
// the excess that apply() has computed.
bool PrefixQuotas::restore(const QuotaChange& limits, Saved saved) {
  const PrefixQuota::Excess& excess = saved.excess;
  constexpr int64_t kMaxHistory = int64_t{1} << 60;  // further charges cannot overflow
  if (!empty() && rows_.back().prefix >= limits.prefix) return false;
  if (std::min({excess.bytes, excess.keys, excess.memory}) < 0) return false;
  if (state_.level() < kFeatureOfTenants && excess != PrefixQuota::Excess()) return false;
  const Reason refused = apply(limits);
  if (refused != Reason::None) return false;

  PrefixQuota& quota = rows_.back();
  digest_.remove(digest_of_quota(quota));
  quota.excess = excess;
  quota.before_undo = saved.before_undo;
  digest_.add(digest_of_quota(quota));
  Revision previous = state_.compacted;
  for (const HistoryCharge& next : saved.history) {
    const bool is_in_order = next.last > previous && next.last <= state_.revision;
    if (!limits.limits_memory || !is_in_order || next.bytes <= 0 || next.bytes > kMaxHistory - quota.history) {
      return false;
    }
    previous = next.last;
    quota.history += next.bytes;
  }
  histories_.back() = std::move(saved.history);
  return true;
}

// The search for the enclosing row can start at the previous row, for the reason given at innermost().
void PrefixQuotas::link_rows() {
  CHECK(histories_.size() == rows_.size());
  enclosing_.assign(rows_.size(), kNoRow);
  for (size_t row = 1; row < rows_.size(); ++row) enclosing_[row] = climb(row - 1, rows_[row].prefix);
  limits_memory_ = std::ranges::any_of(rows_, [](const PrefixQuota& quota) { return quota.max_memory >= 0; });
}

size_t PrefixQuotas::climb(size_t row, std::string_view key) const {
  while (row != kNoRow && !key.starts_with(rows_[row].prefix)) row = enclosing_[row];
  return row;
}

// Finds the last row at or before the key, and climbs outwards. With the rows "/a" and "/a/b", the key "/a/c" finds
// "/a/b" and climbs to "/a". No match is missed, because all strings that sort between a prefix of the key and the key
// itself begin with that prefix.
size_t PrefixQuotas::innermost(std::string_view key) const {
  const auto above = std::ranges::upper_bound(rows_, key, {}, &PrefixQuota::prefix);
  if (above == rows_.begin()) return kNoRow;
  return climb(static_cast<size_t>(above - rows_.begin()) - 1, key);
}

std::vector<size_t> PrefixQuotas::rows_of_leases(LeaseKind kind) const {
  std::vector<size_t> found;
  for_each_charged(kLeaseNames[static_cast<size_t>(kind)], [&](size_t row) {
    if (counts_leases(rows_[row], static_cast<size_t>(kind))) found.push_back(row);
  });
  return found;
}

// ---- Counting the present state

void PrefixQuotas::count_usage(PrefixQuota& quota) const {
  for (Index::Cursor cursor = state_.index.lower_bound(quota.prefix); !cursor.done(); cursor.next()) {
    const std::string_view key = cursor.key();
    if (!key.starts_with(quota.prefix)) return;
    if (!cursor.chain().is_live() || !quota.counts_size_of(key)) continue;
    quota.bytes += counted_bytes(key, cursor.chain().latest());
    ++quota.keys;
  }
}

int64_t PrefixQuotas::present_memory(const PrefixQuota& quota) const {
  int64_t sum = charges_at(state_, quota.prefix, quota);
  // A companion key holds the attributes or the lock-delay of a Consul entry, and counts for the prefix of the entry.
  for (const std::string_view companion : kCompanionPrefixes) {
    const std::string prefix = std::string(companion) + quota.prefix;
    // A prefix such as "/" contains its own companion keys, which are counted already.
    if (!prefix.starts_with(quota.prefix)) sum += charges_at(state_, prefix, quota);
  }
  for (size_t kind = 0; kind < kLeaseKinds; ++kind) {
    if (counts_leases(quota, kind)) sum += kLeaseCharge * counted_leases_[kind];
  }
  return sum;
}

void PrefixQuotas::recount() {
  for (PrefixQuota& quota : rows_) {
    if (quota.max_memory >= 0) quota.memory = present_memory(quota) + quota.history;
  }
  settle();
}

// ---- Following the changes

void PrefixQuotas::changed(std::string_view key, const Version* before, const Version* after) {
  if (empty()) return;
  for (size_t row = first_sized(key); row != kNoRow; row = enclosing_[row]) {
    rows_[row].bytes += counted_bytes(key, after) - counted_bytes(key, before);
    rows_[row].keys += (after != nullptr ? 1 : 0) - (before != nullptr ? 1 : 0);
  }
}

void PrefixQuotas::charge_key(std::string_view key, const Version* before, const Version* after) {
  if (limits_memory_) charge(key, charge_of_version(key, before), charge_of_version(key, after));
}

void PrefixQuotas::charge_metadata(std::string_view path, int64_t before, int64_t after) {
  if (limits_memory_ && (before != 0 || after != 0)) charge(metadata_name(path), before, after);
}

void PrefixQuotas::charge(std::string_view key, int64_t before, int64_t after) {
  for_each_charged(key, [&](size_t row) {
    rows_[row].memory += after - before;
    // The old item moves to the history. A creation has no old item, but leaves an event in the history.
    add_history(row, before != 0 ? before : charge_of_creation(key));
  });
}

// Charges `bytes` to the revision that is being written. Consecutive revisions share one entry until the entry has a
// 64th of the limit, or of the history if that is larger, so that a prefix has few entries. The price is that a
// compaction in the middle of an entry frees nothing of that entry.
void PrefixQuotas::add_history(size_t row, int64_t bytes) {
  constexpr int64_t kEntries = 64;
  PrefixQuota& quota = rows_[row];
  std::vector<HistoryCharge>& history = histories_[row];
  const Revision at = state_.revision + 1;
  const int64_t share = std::max(quota.max_memory, quota.history) / kEntries;
  const bool needs_new_entry = history.empty() || (history.back().last != at && history.back().bytes >= share);
  if (needs_new_entry) history.emplace_back();
  history.back().last = at;
  history.back().bytes += bytes;
  quota.history += bytes;
  quota.memory += bytes;
}

void PrefixQuotas::settle() {
  if (!limits_memory_) return;
  for (size_t kind = 0; kind < kLeaseKinds; ++kind) {
    const int64_t added = state_.leases.count(static_cast<LeaseKind>(kind)) - counted_leases_[kind];
    if (added == 0) continue;
    counted_leases_[kind] += added;
    for (const size_t row : rows_of_leases(static_cast<LeaseKind>(kind))) rows_[row].memory += kLeaseCharge * added;
  }
  // After a compaction, the charges of the compacted revisions are freed.
  if (settled_ == state_.compacted) return;
  settled_ = state_.compacted;
  for (size_t row = 0; row < rows_.size(); ++row) {
    std::vector<HistoryCharge>& history = histories_[row];
    auto kept = history.begin();
    for (; kept != history.end() && kept->last <= settled_; ++kept) {
      rows_[row].history -= kept->bytes;
      rows_[row].memory -= kept->bytes;
    }
    history.erase(history.begin(), kept);
  }
}

}  // namespace witan::store
