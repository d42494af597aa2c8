#include "core/store/batch_writer.h"

#include <algorithm>

#include "core/store/accounting.h"
#include "core/store/acl.h"
#include "foundation/base/check.h"

namespace witan::store {

VersionRef BatchWriter::put(const Put& put) {
  Index::Place place = state_.index.find(put.key);
  VersionRef before;
  if (place.found()) {
    before = place.chain().latest_ref();
  } else {
    state_.index.insert(place, Blob(put.key));
  }
  const LeaseId owner = !put.ignore_lease ? put.lease : before ? before->lease : LeaseId(0);
  Blob value = !put.ignore_value ? Blob::with_front(put.value) : before ? before->value : Blob(std::string_view());
  change(place, VersionRef(next_version(before.get(), false, std::move(value), owner)));
  return before;
}

// ZooKeeper's version of a znode is `version` - 1. An implied znode already has ZooKeeper's version 0, so its first
// data gets version 2.
Version* BatchWriter::next_version(const Version* before, bool was_implied, Blob value, LeaseId owner) const {
  auto* const after = new_version(std::move(value));
  after->create_revision = before != nullptr ? before->create_revision : at_;
  after->mod_revision = at_;
  after->version = before != nullptr ? before->version + 1 : was_implied ? 2 : 1;
  after->created = before != nullptr ? before->created : stamp_;
  after->modified = stamp_;
  after->lease = owner;
  return after;
}

void BatchWriter::write_znode(std::string_view path, Blob value, std::optional<LeaseId> owner) {
  if (is_hidden(path)) {
    const bool existed = state_.znodes().exists(path);
    const Version* const before = state_.hidden.latest(path);
    const LeaseId owns = owner ? *owner : before != nullptr ? before->lease : LeaseId(0);
    batch();
    if (!existed && owns != LeaseId(0)) state_.leases.attach(owns, Blob(path));
    VersionRef after(next_version(before, existed && before == nullptr, std::move(value), owns));
    state_.prefix_quotas.charge_key(path, before, after.get());
    state_.hidden.set(path, std::move(after));
    state_.quotas.limits_changed(path, state_.hidden.latest(path), state_.index);
    return add_event(existed ? ZnodeEvent::Type::Changed : ZnodeEvent::Type::Created, path, false);
  }
  Index::Place place = state_.index.find(path);
  const VersionRef before = place.found() ? place.chain().latest_ref() : VersionRef();
  const bool was_implied = !before && state_.znodes().exists(path);
  if (!place.found()) state_.index.insert(place, Blob(path));
  const LeaseId owns = owner ? *owner : before ? before->lease : LeaseId(0);
  change(place, VersionRef(next_version(before.get(), was_implied, std::move(value), owns)));
}

void BatchWriter::delete_znode(std::string_view path) {
  if (!is_hidden(path)) {
    delete_range({.begin = path, .single = true}, nullptr);
    return;
  }
  add_event(ZnodeEvent::Type::Deleted, path, false);
  if (const LeaseId owner = state_.hidden.latest(path)->lease; owner != LeaseId(0)) state_.leases.detach(owner, path);
  state_.prefix_quotas.charge_key(path, state_.hidden.latest(path), nullptr);
  state_.hidden.erase(path, at_);
  state_.quotas.limits_changed(path, nullptr, state_.index);
  store_row(path, std::nullopt);
}

void BatchWriter::write_znode_row(std::string_view path, ZnodeRow row) {
  batch();
  remember_row(path, row);
  store_row(path, std::move(row));
}

void BatchWriter::store_row(std::string_view path, std::optional<ZnodeRow> row) {
  const bool is_charged = state_.prefix_quotas.limits_memory();
  const int64_t before = is_charged ? state_.znode_rows.charge_of(path) : 0;
  row ? state_.znode_rows.set(path, *std::move(row)) : state_.znode_rows.drop(path);
  if (is_charged) state_.prefix_quotas.charge_metadata(path, before, state_.znode_rows.charge_of(path));
}

void BatchWriter::raise_sequence(std::string_view path, int64_t sequence) {
  if (sequence > 0 && !state_.directories.has_row(path)) {
    state_.prefix_quotas.charge_metadata(path, 0, charge_of_directory(path));
  }
  state_.directories.raise_sequence(path, sequence, at_);
}

void BatchWriter::charge_new_directories(std::string_view key) {
  if (!state_.prefix_quotas.limits_memory() || !is_znode(key)) return;
  for (std::string_view path = key; path != "/";) {
    path = parent_of(path);
    if (state_.directories.has_row(path)) return;
    state_.prefix_quotas.charge_metadata(path, 0, charge_of_directory(path));
  }
}

void BatchWriter::announce_acl(std::string_view path) {
  add_event(ZnodeEvent::Type::Changed, path, false);
  batch_->znode_events->back().only_acl = true;
}

ChangeBatch& BatchWriter::batch() {
  changed_ = true;
  if (batch_ == nullptr) {
    batch_ = std::make_shared<ChangeBatch>();
    batch_->revision = at_;
  }
  return *batch_;
}

// Adds a znode event to the batch. `follows`: for_each_znode_event() would derive the same event from the change that
// is about to be added.
void BatchWriter::add_event(ZnodeEvent::Type type, std::string_view path, bool follows) {
  ChangeBatch& all = batch();
  if (all.znode_events == nullptr && follows && state_.znode_rows.empty()) return;
  Blob acl = state_.znode_rows.acl_of(path);
  Blob parent_acl = path == "/" ? Blob() : state_.znode_rows.acl_of(parent_of(path));
  if (all.znode_events == nullptr) {
    if (follows && acl.is_null() && parent_acl.is_null()) return;
    auto events = std::make_unique<std::vector<ZnodeEvent>>();
    for_each_znode_event(all, [&](const ZnodeEvent& event) { events->push_back(event); });
    all.znode_events = std::move(events);
  }
  all.znode_events->push_back(
      {.type = type, .path = Blob(path), .acl = std::move(acl), .parent_acl = std::move(parent_acl)});
}

// Updates the directories and adds the znode events after a key was created or deleted. The rows of deleted znodes are
// dropped last, because the events need their access lists.
void BatchWriter::update_directories(const Blob& key, bool created, bool again) {
  // The root exists with and without its key.
  if (key.view() == "/") return add_event(ZnodeEvent::Type::Changed, key, !again);
  if (created) charge_new_directories(key);
  const auto effect = created ? state_.directories.key_created(key, at_) : state_.directories.key_deleted(key, at_);
  if (!effect) return;
  const bool follows = effect->itself && effect->implied.empty() && !again;
  if (created) {
    for (auto parent = effect->implied.rbegin(); parent != effect->implied.rend(); ++parent)
      add_event(ZnodeEvent::Type::Created, *parent, false);
    return add_event(effect->itself ? ZnodeEvent::Type::Created : ZnodeEvent::Type::Changed, key, follows);
  }
  add_event(effect->itself ? ZnodeEvent::Type::Deleted : ZnodeEvent::Type::Changed, key, follows);
  if (!effect->itself) {
    // A znode that becomes implied keeps its access list, but not its kind and TTL (core T2).
    ZnodeRow row = state_.znode_rows.of(key);
    row.kind = ZnodeKind::Ordinary;
    row.ttl_ms = 0;
    remember_row(key, row);
    // A delete needs no room, so a row that stays is not charged again.
    return row.is_plain() ? store_row(key, std::nullopt) : state_.znode_rows.set(key, std::move(row));
  }
  for (const auto& [path, sequence] : effect->counters) {
    remember_row(path, {}, sequence);
    state_.prefix_quotas.charge_metadata(path, charge_of_directory(path), 0);
  }
  retire_row(key);
  for (const std::string_view parent : effect->implied) {
    add_event(ZnodeEvent::Type::Deleted, parent, false);
    retire_row(parent);
  }
}

void BatchWriter::remember_row(std::string_view path, const ZnodeRow& next, int64_t dropped_sequence) {
  if (state_.level() < kFeatureOfRecovery || is_hidden(path)) return;
  ZnodeRow row = state_.znode_rows.of(path);
  if (row == next && dropped_sequence == 0) return;
  state_.znode_history.add({Blob(path), at_, std::move(row), dropped_sequence});
}

void BatchWriter::retire_row(std::string_view path) {
  remember_row(path, {});
  if (state_.access.judge().enabled() || state_.level() >= kFeatureOfBindingAcls) {
    Blob acl = state_.znode_rows.acl_of(path);
    if (!allows(acl, {}, perm::kRead)) state_.former_acls.add(path, {std::move(acl), at_});
  }
  store_row(path, std::nullopt);
}

int64_t BatchWriter::delete_range(const KeyRangeView& range, std::vector<KeyVersion>* previous) {
  int64_t deleted = 0;
  for (Index::Place place = state_.index.seek(range.begin, Index::kPresent);
       place.found() && range.contains(place.key()); state_.index.advance(place, Index::kPresent)) {
    if (previous != nullptr) previous->push_back({place.key(), place.chain().latest_ref()});
    change(place, VersionRef());
    ++deleted;
    if (range.single) break;
  }
  return deleted;
}

void BatchWriter::change(Index::Place& place, VersionRef after) {
  changed_ = true;
  const Blob& key = place.key();
  VersionChain& chain = place.chain();
  const VersionRef before = chain.latest_ref();
  const bool again = !chain.empty() && chain.latest_revision() == at_;
  if (before) {
    state_.digest.remove(digest_of(key, *before));
    state_.data_bytes -= bytes_of_row(key, *before);
  }
  if (after) {
    state_.digest.add(digest_of(key, *after));
    state_.data_bytes += bytes_of_row(key, *after);
  }
  chain.push(at_, after);
  move_lease(key, before.get(), after.get());
  state_.quotas.changed(key, before.get(), after.get());
  state_.prefix_quotas.changed(key, before.get(), after.get());
  state_.prefix_quotas.charge_key(key, before.get(), after.get());
  if (static_cast<bool>(before) != static_cast<bool>(after)) {
    state_.index.add_live(place, after ? 1 : -1);
    update_directories(key, static_cast<bool>(after), again);
  } else if ((again || !state_.znode_rows.empty() || (batch_ != nullptr && batch_->znode_events != nullptr)) &&
             is_znode(key)) {
    add_event(ZnodeEvent::Type::Changed, key, !again);
  }
  if (again) {
    merge_change(key, std::move(after));
    return;
  }
  batch().changes.push_back({key, before, std::move(after)});
  if (merging_) positions_.emplace(batch_->changes.back().key.view(), batch_->changes.size() - 1);
}

// Merges a second change of a key in one revision into the first one. The APIs refuse such transactions, except two
// that etcd accepts, too: a delete of an unbounded range next to a put, and a delete of a key that an earlier nested
// transaction puts.
void BatchWriter::merge_change(std::string_view key, VersionRef after) {
  if (!merging_) {
    merging_ = true;
    for (size_t i = 0; i < batch_->changes.size(); ++i) positions_.emplace(batch_->changes[i].key.view(), i);
  }
  batch_->changes[positions_.at(key)].after = std::move(after);
}

void BatchWriter::move_lease(const Blob& key, const Version* before, const Version* after) {
  const LeaseId from = before == nullptr ? LeaseId(0) : before->lease;
  const LeaseId to = after == nullptr ? LeaseId(0) : after->lease;
  if (from == to) return;
  if (from != LeaseId(0)) state_.leases.detach(from, key);
  if (to != LeaseId(0)) state_.leases.attach(to, key);
}

// Removes keys that were created and deleted in the same revision.
void BatchWriter::drop_transient_keys() {
  auto& changes = batch_->changes;
  const auto end = std::remove_if(changes.begin(), changes.end(), [this](const Change& change) {
    if (change.before || change.after) return false;
    Index::Place place = state_.index.find(change.key);
    place.chain().pop(at_);
    if (place.chain().empty()) state_.index.erase(place);
    return true;
  });
  changes.erase(end, changes.end());
}

ChangeBatchPtr BatchWriter::commit() {
  if (!changed_) return nullptr;
  if (merging_) drop_transient_keys();
  positions_.clear();
  state_.revision = at_;
  ChangeBatchPtr batch = std::move(batch_);
  state_.history.append(batch, state_.largest_stamp, state_.znode_history.bytes_at(at_));
  return batch;
}

}  // namespace witan::store
