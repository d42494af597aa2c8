// BatchWriter: applies the puts and deletes of one command to the state. Commands change keys and znodes only through
// this class.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "core/store/state.h"
#include "core/store/znode_events.h"

namespace witan::store {

// Changes the state at once, so that later operations see earlier ones, and collects the changes in one batch. Nothing
// can be undone, so the caller must check first everything that can fail. commit() must follow.
class BatchWriter {
 public:
  BatchWriter(State& state, WallTime stamp) : state_(state), stamp_(stamp), at_(state.revision + 1) {}

  bool changed() const { return changed_; }
  // The revision at which a read sees the changes so far.
  Revision seen() const { return changed_ ? at_ : state_.revision; }
  // The changes so far; null if there are none.
  const ChangeBatch* pending() const { return batch_.get(); }

  // Returns the previous version. Requires that the lease exists, unless it is 0. If an earlier operation of the same
  // transaction deleted the key, `ignore_value` gives an empty value and `ignore_lease` no lease; no API sends that.
  VersionRef put(const Put& put);
  // Deletes every key of the range in key order and returns their number. Adds the deleted versions to `previous`
  // unless it is null.
  int64_t delete_range(const KeyRangeView& range, std::vector<KeyVersion>* previous);

  // ---- Znodes of the ZooKeeper view, hidden ones included
  // Creates the znode or sets its data. `owner` nullopt keeps the owner. Requires that the parent exists.
  void write_znode(std::string_view path, Blob value, std::optional<LeaseId> owner);
  // Requires that the znode exists and has no children.
  void delete_znode(std::string_view path);
  // Sets the access list, kind and TTL of a znode. Raises the revision but causes no event (core T4).
  void write_znode_row(std::string_view path, ZnodeRow row);
  // Adds the new access list of a znode to the batch, for the view of the registry.
  void announce_acl(std::string_view path);
  // See Directories::raise_sequence(). Requires changed().
  void raise_sequence(std::string_view path, int64_t sequence);

  // Ends the batch and returns it; null without changes. The revision rises after any change, even if the operations
  // cancel each other out.
  ChangeBatchPtr commit();

 private:
  void change(Index::Place& place, VersionRef after);
  void merge_change(std::string_view key, VersionRef after);
  Version* next_version(const Version* before, bool was_implied, Blob value, LeaseId owner) const;
  ChangeBatch& batch();
  void update_directories(const Blob& key, bool created, bool again);
  // Charges the directories that the creation of `key` is about to add.
  void charge_new_directories(std::string_view key);
  void retire_row(std::string_view path);
  // Replaces or drops (nullopt) the row of a znode, and charges the change.
  void store_row(std::string_view path, std::optional<ZnodeRow> row);
  // Adds the present row of a znode to the history, unless the row equals `next` and no counter is dropped.
  void remember_row(std::string_view path, const ZnodeRow& next, int64_t dropped_sequence = 0);
  void add_event(ZnodeEvent::Type type, std::string_view path, bool follows);
  void move_lease(const Blob& key, const Version* before, const Version* after);
  void drop_transient_keys();

  State& state_;
  const Stamp stamp_;
  const Revision at_;
  bool changed_ = false;
  bool merging_ = false;  // true once a key has changed twice; from then on positions_ is maintained
  std::shared_ptr<ChangeBatch> batch_;
  std::map<std::string_view, size_t> positions_;  // key -> position in batch_->changes; views of the keys in the batch
};

}  // namespace witan::store
