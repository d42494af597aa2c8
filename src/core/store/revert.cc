#include "core/store/revert.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>
#include "core/store/accounting.h"
#include "core/store/acl.h"
#include "core/store/path.h"

namespace witan::store {

namespace {

bool is_well_formed(const RevertedKey& item) {
  const auto is_ancestor = [&](const RevertedParent& parent) {
    return parent.length > 1 && parent.length < item.key.size() && item.key[parent.length] == '/' && is_acl(parent.acl);
  };
  const bool has_valid_ttl = item.kind == ZnodeKind::Ttl ? item.ttl_ms >= 0 : item.ttl_ms == 0;
  return !item.key.empty() && is_acl(item.acl) && has_valid_ttl && std::ranges::all_of(item.parents, is_ancestor);
}

// True if the key has not changed since the plan. The access list has its own version, because a change of the list
// leaves the mod revision unchanged (core T4).
bool is_as_expected(const State& state, const RevertedKey& item) {
  const Version* const present = state.index.latest(item.key);
  if ((present == nullptr ? Revision(0) : present->mod_revision) != item.expected) return false;
  return !is_znode(item.key) || state.znode_rows.of(item.key).acl_version == item.expected_acl;
}

// Restores the *row* of a znode: its access list, kind and TTL. The version of the access list is not restored. It
// rises if the list of an existing znode changes, as after ZooKeeper's setACL.
void revert_row(const State& state, std::string_view path, ZnodeRow row, BatchWriter& writer) {
  const ZnodeRow present = state.znode_rows.of(path);
  const bool changes_acl = present.acl.view() != row.acl.view() && state.znodes().exists(path);
  row.acl_version = present.acl_version + (changes_acl ? 1 : 0);
  if (row != present) writer.write_znode_row(path, std::move(row));
  if (changes_acl) writer.announce_acl(path);
}

// Restores a znode in three steps:
//   1. The rows of its ancestors and its own row, because the watch events of step 2 contain the access lists.
//   2. The value. This write also creates missing ancestors, as implied znodes without a key (core T2).
//   3. The counters of sequential children, which need existing znodes. They only rise, so that no name repeats.
void revert_znode(const State& state, const RevertedKey& item, BatchWriter& writer) {
  for (const RevertedParent& parent : item.parents) {
    const std::string_view path = item.key.substr(0, parent.length);
    // An ancestor that has a key or metadata of its own keeps its present access list.
    if (parent.acl.empty() || state.index.latest(path) != nullptr || !state.znode_rows.of(path).is_plain()) continue;
    revert_row(state, path, {.acl = Blob(parent.acl)}, writer);
  }
  const Blob acl = item.acl.empty() ? Blob() : Blob(item.acl);
  revert_row(state, item.key, {.acl = acl, .kind = item.kind, .ttl_ms = item.ttl_ms}, writer);
  // ZooKeeper distinguishes null data from empty data, and a put cannot store null.
  if (item.null_value) {
    writer.write_znode(item.key, Blob(), LeaseId(0));
  } else {
    writer.put({.key = item.key, .value = item.value});
  }
  writer.raise_sequence(item.key, item.sequence);
  for (const RevertedParent& parent : item.parents) {
    writer.raise_sequence(item.key.substr(0, parent.length), parent.sequence);
  }
}

void revert_key(const State& state, const RevertedKey& item, BatchWriter& writer) {
  if (item.deletes) {
    // A znode with children outlives its key as an implied znode, whose access list may need restoring.
    const bool sets_acl = item.sets_acl && state.level() >= kFeatureOfParentUndo && is_znode(item.key);
    if (sets_acl && state.znodes().exists(item.key)) {
      revert_row(state, item.key, {.acl = item.acl.empty() ? Blob() : Blob(item.acl)}, writer);
    }
    writer.delete_range({.begin = item.key, .single = true}, nullptr);
  } else if (is_znode(item.key)) {
    revert_znode(state, item, writer);
  } else {
    writer.put({.key = item.key, .value = item.value});
  }
  // The companion key holds the flags and the lock index of a Consul entry.
  if (item.companion.empty()) return;
  if (item.companion_value.empty()) {
    writer.delete_range({.begin = item.companion, .single = true}, nullptr);
  } else {
    writer.put({.key = item.companion, .value = item.companion_value});
  }
}

}  // namespace

int64_t growth_of(const State& state, const RevertedKey& item) {
  const int64_t key_bytes = kKeyBytes + kBlobBytes + std::ssize(item.key);
  const int64_t value_bytes = item.null_value ? 0 : kBlobBytes + std::ssize(item.value);
  const Version* const present = state.index.latest(item.key);
  const int64_t before = present == nullptr ? 0 : key_bytes + bytes_of(*present);
  return (item.deletes ? 0 : key_bytes + kVersionBytes + value_bytes) - before;
}

int64_t present_memory(const State& state) {
  const size_t rows = state.leases.rows().size() + state.directories.rows().size();
  return state.data_bytes + kBytesOfRow * static_cast<int64_t>(rows);
}

bool passes_nospace(const State& state, const Revert& revert) {
  if (state.level() < kFeatureOfTenants) return std::ranges::all_of(revert.keys, &RevertedKey::deletes);
  if (!state.alarms.active(AlarmKind::NoSpace)) return true;
  int64_t growth = 0;
  for (const RevertedKey& item : revert.keys) {
    if (is_as_expected(state, item)) growth += growth_of(state, item);
  }
  return growth <= 0 ||
         present_memory(state) + growth <= std::max(state.settings.memory_quota_bytes, revert.memory_ceiling);
}

// Checks all keys and the quotas before the first write, because a failed command must change nothing (core C2).
OrFailure<RevertResult> apply_revert(const State& state, const Revert& revert, BatchWriter& writer) {
  RevertResult result;
  std::vector<const RevertedKey*> accepted;
  PrefixQuotas::Plan quotas(state.prefix_quotas);
  for (uint32_t i = 0; i < revert.keys.size(); ++i) {
    const RevertedKey& item = revert.keys[i];
    const bool is_ascending = i == 0 || revert.keys[i - 1].key < item.key;  // also excludes duplicates
    if (!is_well_formed(item) || !is_ascending) {
      return std::unexpected(Failure{.reason = Reason::BadArguments, .operation = i});
    }
    if (!is_as_expected(state, item)) {
      result.skipped.push_back(i);
      continue;
    }
    accepted.push_back(&item);
    if (!state.prefix_quotas.empty()) quotas.revert(item);
  }
  if (const Failure full = quotas.refusal(QuotaRoom::Repair)) return std::unexpected(full);
  // Deletions come last. Otherwise an implied parent could lose its last child, and with it its access list and
  // counter, before another child is restored.
  std::ranges::sort(accepted, {}, [](const RevertedKey* item) { return std::pair(item->deletes, item->key); });
  for (const RevertedKey* item : accepted) revert_key(state, *item, writer);
  return result;
}

}  // namespace witan::store
