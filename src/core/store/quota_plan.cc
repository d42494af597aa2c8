// PrefixQuotas::Plan: predicts the effect of a command on the quotas, because a BatchWriter cannot roll back.
//
// The plan sums a QuotaGrowth for each affected quota, and compares the sums with the limits at the end. Memory has two
// sums. `present` is the net change of the live data. `written` is the growth including history, so a deletion does not
// lower this sum. prefix_quotas.h explains rows and charges.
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

#include "core/store/accounting.h"
#include "core/store/path.h"
#include "core/store/prefix_quotas.h"
#include "core/store/state.h"

namespace witan::store {
namespace {

std::optional<size_t> value_size(const Version* version) {
  if (version == nullptr) return std::nullopt;
  return version->value.size();
}

QuotaRoom room_of(bool despite_quota) { return despite_quota ? QuotaRoom::Reserve : QuotaRoom::Limit; }

int64_t charge_if_present(std::string_view key, std::optional<size_t> value) {
  return value ? charge_of_key(key, *value) : 0;
}

}  // namespace

// ---- Adding up

void PrefixQuotas::Plan::add_memory(std::string_view key, int64_t present, int64_t written) {
  quotas_.for_each_charged(key, [&](size_t row) {
    QuotaGrowth& growth = growth_[row];
    growth.present += present;
    growth.written += written;
  });
}

void PrefixQuotas::Plan::change(std::string_view key, std::optional<size_t> before, std::optional<size_t> after) {
  resize(key, before, after);
  if (after) write(key, *after, !before);
}

void PrefixQuotas::Plan::resize(std::string_view key, std::optional<size_t> before, std::optional<size_t> after) {
  const auto bytes = [key](std::optional<size_t> value) {
    return static_cast<int64_t>(value ? key.size() + *value : 0);
  };
  for (size_t row = quotas_.first_sized(key); row != kNoRow; row = quotas_.enclosing_[row]) {
    QuotaGrowth& growth = growth_[row];
    growth.bytes += bytes(after) - bytes(before);
    growth.keys += (after ? 1 : 0) - (before ? 1 : 0);
  }
  add_memory(key, charge_if_present(key, after) - charge_if_present(key, before), 0);
}

void PrefixQuotas::Plan::write(std::string_view key, size_t value_bytes, bool creates) {
  if (!quotas_.limits_memory_) return;
  add_memory(key, 0, charge_of_key(key, value_bytes) + (creates ? charge_of_creation(key) : 0));
  if (!creates || quotas_.innermost(charged_name(key)) == kNoRow || !is_znode(key)) return;
  // A new znode needs a directory for each ancestor. After a delete in the same command, an existing directory may be
  // gone, so all ancestors count.
  for (std::string_view path = key; path != "/";) {
    path = parent_of(path);
    // The ancestors of a directory have directories, too.
    if (!has_deleted_ && quotas_.state_.directories.has_row(path)) return;
    need_directory(path);
  }
}

void PrefixQuotas::Plan::need_directory(std::string_view path) {
  const bool exists = quotas_.state_.directories.has_row(path);
  const int64_t charge = charge_of_directory(path);
  if (charge == 0 || (exists && !has_deleted_)) return;
  const auto [name, is_new] = directories_.insert(metadata_name(path));
  if (is_new) add_memory(*name, exists ? 0 : charge, charge + charge_of_creation(*name));
}

void PrefixQuotas::Plan::note_delete() {
  has_deleted_ = true;
  directories_.clear();
}

void PrefixQuotas::Plan::assume_created(std::string_view path) {
  if (!quotas_.limits_memory_) return;
  for (; path != "/"; path = parent_of(path)) {
    parents_.insert(path);
    directories_.insert(metadata_name(path));
  }
}

// revert_row() has counted the row of a znode without children.
void PrefixQuotas::Plan::drop_directory(std::string_view path) {
  const State& state = quotas_.state_;
  const int64_t row = state.directories.of(path).children > 0 ? state.znode_rows.charge_of(path) : 0;
  add_memory(metadata_name(path), -charge_of_directory(path) - row, 0);
}

void PrefixQuotas::Plan::change_hidden(std::string_view path, std::optional<size_t> before,
                                       std::optional<size_t> after) {
  const int64_t charge = charge_if_present(path, after);
  add_memory(path, charge - charge_if_present(path, before), charge + (before ? 0 : charge_of_creation(path)));
}

void PrefixQuotas::Plan::write_row(std::string_view path, std::string_view acl) {
  if (!quotas_.limits_memory_) return;
  const std::string name = metadata_name(path);
  const int64_t charge = charge_of_row(path, acl.size());
  add_memory(name, charge - quotas_.state_.znode_rows.charge_of(path), charge + charge_of_creation(name));
}

// Counts all that the undo of one key writes. Only a limit of memory also counts the companion key, the metadata of the
// znode, and the access lists that return to its implied parents. Keys share parents, so each parent counts once.
void PrefixQuotas::Plan::revert(const RevertedKey& item) {
  const State& state = quotas_.state_;
  const auto replace = [&](std::string_view key, bool deletes, std::string_view value) {
    change(key, value_size(state.index.latest(key)), deletes ? std::nullopt : std::optional(value.size()));
  };
  replace(item.key, item.deletes, item.value);
  if (!quotas_.limits_memory_) return;
  if (!item.companion.empty()) replace(item.companion, item.companion_value.empty(), item.companion_value);
  if (!is_znode(item.key)) return;
  revert_row(item);
  if (item.deletes) return;
  if (item.sequence > 0) need_directory(item.key);
  for (const RevertedParent& parent : item.parents) {
    const std::string_view path = item.key.substr(0, parent.length);
    if (parent.acl.empty() || state.index.latest(path) != nullptr || !state.znode_rows.of(path).is_plain()) continue;
    const bool is_new = parents_.insert(path).second;
    if (is_new) write_row(path, parent.acl);
  }
}

void PrefixQuotas::Plan::revert_row(const RevertedKey& item) {
  const State& state = quotas_.state_;
  if (item.deletes && item.acl.empty()) {
    // A znode with children stays as an implied znode, with its access list.
    if (state.directories.of(item.key).children > 0) return;
    return add_memory(metadata_name(item.key), -state.znode_rows.charge_of(item.key), 0);
  }
  // The key is written before its children, which then leave its row alone.
  parents_.insert(item.key);
  const ZnodeRow row = state.znode_rows.of(item.key);
  if (row.acl.view() != item.acl || row.kind != item.kind || row.ttl_ms != item.ttl_ms) write_row(item.key, item.acl);
}

// ---- Verdicts

bool PrefixQuotas::Plan::fits(bool despite_quota) const {
  return std::ranges::all_of(growth_, [&](const auto& entry) {
    return quotas_.rows_[entry.first].exceeded_by(entry.second, room_of(despite_quota)) == QuotaResource::None;
  });
}

Failure PrefixQuotas::Plan::refusal(QuotaRoom room) const {
  // In reverse order, so that the error names an inner prefix before the prefixes around it.
  for (auto entry = growth_.rbegin(); entry != growth_.rend(); ++entry) {
    const PrefixQuota& quota = quotas_.rows_[entry->first];
    const QuotaResource full = quota.exceeded_by(entry->second, room);
    if (full != QuotaResource::None) return {.reason = Reason::PrefixIsFull, .detail = Blob(quota.describe_full(full))};
  }
  return {};
}

Failure PrefixQuotas::refusal(LeaseKind kind, bool despite_quota) const {
  if (!limits_memory_) return {};
  Plan plan(*this);
  for (const size_t row : rows_of_leases(kind)) plan.growth_[row] = {.present = kLeaseCharge, .written = kLeaseCharge};
  return plan.refusal(room_of(despite_quota));
}

Failure PrefixQuotas::refusal(const Put& put) const {
  if (empty() || innermost(charged_name(put.key)) == kNoRow) return {};
  const std::optional<size_t> before = value_size(state_.index.latest(put.key));
  Plan plan(*this);
  plan.change(put.key, before, put.ignore_value ? before : put.value.size());
  return plan.refusal(QuotaRoom::Limit);
}

// Counts only the puts first, because most transactions fit anyway. The deleted ranges are scanned only otherwise.
Failure PrefixQuotas::refusal(std::span<const Operation* const> operations, bool despite_quota) const {
  const Index& index = state_.index;
  Plan plan(*this);
  // The keys that exist at the end because of a put, with the sizes of their values.
  std::map<std::string_view, size_t> written;
  std::vector<KeyRangeView> deleted;
  for (const Operation* const operation : operations) {
    if (const auto* const erase = std::get_if<DeleteRange>(&operation->what)) {
      plan.note_delete();
      deleted.push_back(erase->range);
      auto key = written.lower_bound(erase->range.begin);
      while (key != written.end() && erase->range.contains(key->first)) key = written.erase(key);
    }
    const auto* const put = std::get_if<Put>(&operation->what);
    if (put == nullptr || innermost(charged_name(put->key)) == kNoRow) continue;
    if (put->ignore_value) {
      written.try_emplace(put->key, value_size(index.latest(put->key)).value_or(0));
    } else {
      written[put->key] = put->value.size();
    }
    // Each put takes memory, also if a later operation replaces or deletes its key.
    if (limits_memory_) plan.write(put->key, written[put->key], !deleted.empty() || index.latest(put->key) == nullptr);
  }
  for (const auto& [key, size] : written) plan.resize(key, value_size(index.latest(key)), size);
  if (plan.fits(despite_quota)) return {};

  // The deletes may free enough. The cursor only moves forwards, so that a key in several ranges counts once.
  std::ranges::sort(deleted, {}, &KeyRangeView::begin);
  Index::Place cursor = index.seek("", Index::kPresent);
  for (const KeyRangeView& range : deleted) {
    if (cursor.found() && cursor.key().view() < range.begin) cursor = index.seek(range.begin, Index::kPresent);
    for (; cursor.found() && range.contains(cursor.key()); index.advance(cursor, Index::kPresent)) {
      if (!written.contains(cursor.key())) plan.resize(cursor.key(), value_size(cursor.chain().latest()), std::nullopt);
    }
  }
  return plan.refusal(room_of(despite_quota));
}

}  // namespace witan::store
