#include "core/store/prefix_quotas.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace witan::store {

namespace {

// The reserve is half of a limit, because the result of a task adds one key to two, and this much for the workers.
constexpr int64_t kLeastReserveBytes = int64_t{64} << 10;
constexpr int64_t kLeastReserveKeys = 64;

bool is_exempt(std::string_view key) { return key.starts_with("/witan/"); }

Digest digest_of_quota(const PrefixQuota& quota) {
  return RowHash(RowHash::Kind::PrefixQuota).bytes(quota.prefix).number(quota.max_bytes).number(quota.max_keys).value();
}

std::optional<size_t> value_size(const Version* version) {
  if (version == nullptr) return std::nullopt;
  return version->value.size();
}

int64_t counted_bytes(std::string_view key, std::optional<size_t> value) {
  return value ? static_cast<int64_t>(key.size() + *value) : 0;
}

}  // namespace

// ---- The table

Reason PrefixQuotas::apply(const QuotaChange& change) {
  if (change.prefix.empty() || change.prefix.size() > PrefixQuota::kMaxPrefixBytes) return Reason::BadArguments;
  if (is_exempt(change.prefix) || change.max_bytes < -1 || change.max_keys < -1) return Reason::BadArguments;
  auto row = std::ranges::lower_bound(rows_, change.prefix, {}, &PrefixQuota::prefix);
  const bool exists = row != rows_.end() && row->prefix == change.prefix;
  const bool removes = change.max_bytes == -1 && change.max_keys == -1;
  if (!exists && removes) return Reason::KeyNotFound;
  if (!exists && rows_.size() == PrefixQuota::kMaxQuotas) return Reason::QuotaExceeded;

  if (exists) {
    digest_.remove(digest_of_quota(*row));
  } else {
    row = rows_.insert(row, PrefixQuota{.prefix = std::string(change.prefix)});
    count_usage(*row);
  }
  if (removes) {
    rows_.erase(row);
  } else {
    row->max_bytes = change.max_bytes;
    row->max_keys = change.max_keys;
    digest_.add(digest_of_quota(*row));
  }
  link_rows();
  return Reason::None;
}

void PrefixQuotas::count_usage(PrefixQuota& quota) const {
  for (Index::Cursor cursor = index_.lower_bound(quota.prefix); !cursor.done(); cursor.next()) {
    const std::string_view key = cursor.key();
    if (!key.starts_with(quota.prefix)) return;
    if (!cursor.chain().is_live() || is_exempt(key)) continue;
    quota.bytes += counted_bytes(key, value_size(cursor.chain().latest()));
    ++quota.keys;
  }
}

void PrefixQuotas::link_rows() {
  enclosing_.assign(rows_.size(), kNoRow);
  for (size_t row = 1; row < rows_.size(); ++row) enclosing_[row] = climb(row - 1, rows_[row].prefix);
}

size_t PrefixQuotas::climb(size_t row, std::string_view key) const {
  while (row != kNoRow && !key.starts_with(rows_[row].prefix)) row = enclosing_[row];
  return row;
}

// All texts between a prefix and its key have that prefix. So each prefix of the key encloses the last row before the
// key.
size_t PrefixQuotas::innermost(std::string_view key) const {
  const auto above = std::ranges::upper_bound(rows_, key, {}, &PrefixQuota::prefix);
  if (above == rows_.begin() || is_exempt(key)) return kNoRow;
  return climb(static_cast<size_t>(above - rows_.begin()) - 1, key);
}

void PrefixQuotas::changed(std::string_view key, const Version* before, const Version* after) {
  for (size_t row = innermost(key); row != kNoRow; row = enclosing_[row]) {
    rows_[row].bytes += counted_bytes(key, value_size(after)) - counted_bytes(key, value_size(before));
    rows_[row].keys += (after != nullptr ? 1 : 0) - (before != nullptr ? 1 : 0);
  }
}

// ---- Judging a command

void PrefixQuotas::Plan::change(std::string_view key, std::optional<size_t> before, std::optional<size_t> after) {
  for (size_t row = quotas_.innermost(key); row != kNoRow; row = quotas_.enclosing_[row]) {
    Growth& growth = growth_[row];
    growth.bytes += counted_bytes(key, after) - counted_bytes(key, before);
    growth.keys += (after ? 1 : 0) - (before ? 1 : 0);
  }
}

bool PrefixQuotas::Plan::fits(bool despite_quota) const {
  const auto exceeds = [despite_quota](int64_t usage, int64_t limit, int64_t least_reserve) {
    const int64_t reserve = despite_quota ? limit / 2 + least_reserve : 0;
    return limit >= 0 && usage - reserve > limit;
  };
  return std::ranges::none_of(growth_, [&](const auto& entry) {
    const PrefixQuota& quota = quotas_.rows_[entry.first];
    const Growth& growth = entry.second;
    return (growth.bytes > 0 && exceeds(quota.bytes + growth.bytes, quota.max_bytes, kLeastReserveBytes)) ||
           (growth.keys > 0 && exceeds(quota.keys + growth.keys, quota.max_keys, kLeastReserveKeys));
  });
}

bool PrefixQuotas::admits(const Put& put) const {
  if (put.ignore_value || innermost(put.key) == kNoRow) return true;
  Plan plan(*this);
  plan.change(put.key, value_size(index_.latest(put.key)), put.value.size());
  return plan.fits(false);
}

bool PrefixQuotas::admits(std::span<const Operation* const> operations, bool despite_quota) const {
  // The keys that exist at the end because of a put, with the sizes of their values.
  std::map<std::string_view, size_t> written;
  std::vector<KeyRangeView> deleted;
  for (const Operation* const operation : operations) {
    if (const auto* const erase = std::get_if<DeleteRange>(&operation->what)) {
      deleted.push_back(erase->range);
      auto key = written.lower_bound(erase->range.begin);
      while (key != written.end() && erase->range.contains(key->first)) key = written.erase(key);
    }
    const auto* const put = std::get_if<Put>(&operation->what);
    if (put == nullptr || innermost(put->key) == kNoRow) continue;
    if (put->ignore_value) {
      written.try_emplace(put->key, value_size(index_.latest(put->key)).value_or(0));
    } else {
      written[put->key] = put->value.size();
    }
  }
  Plan plan(*this);
  for (const auto& [key, size] : written) plan.change(key, value_size(index_.latest(key)), size);
  if (plan.fits(despite_quota)) return true;

  // The deletes may free enough. The cursor only moves forwards, so that a key in several ranges counts once.
  std::ranges::sort(deleted, {}, &KeyRangeView::begin);
  Index::Cursor cursor = index_.lower_bound("");
  for (const KeyRangeView& range : deleted) {
    if (!cursor.done() && cursor.key().view() < range.begin) cursor = index_.lower_bound(range.begin);
    for (; !cursor.done() && range.contains(cursor.key()); cursor.next()) {
      if (!written.contains(cursor.key())) plan.change(cursor.key(), value_size(cursor.chain().latest()), std::nullopt);
    }
  }
  return plan.fits(despite_quota);
}

}  // namespace witan::store
