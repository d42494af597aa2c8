// StoreBuilder::FromHistory: makes a store from the versions of keys in the order of their revisions.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "core/auth/tables.h"
#include "core/store/builder.h"
#include "core/store/store.h"

namespace witan::store {

struct BuiltChange {
  std::string_view key;  // empty: the revision exists, but this record changes nothing
  Revision revision;
  bool deletes = false;  // the fields below are then unused
  Revision created{};
  int64_t version = 0;
  LeaseId lease{};
  std::string_view value{};
};

// The new store has no stamps, so that equal input gives equal stores on all members. Every error is Invalid. After an
// error the builder can only be destroyed.
class StoreBuilder::FromHistory {
 public:
  static constexpr Revision kMaxRevision{int64_t{1} << 61};

  // `compacted` is -1 without a compaction, and at most kMaxRevision.
  explicit FromHistory(Revision compacted);
  ~FromHistory();
  FromHistory(const FromHistory&) = delete;
  FromHistory& operator=(const FromHistory&) = delete;

  // Revisions never fall, and none above the compacted revision is left out. Of the changes of a key in one revision,
  // or up to the compacted revision, the last one counts.
  Result<> add(const BuiltChange& change);
  Result<> add_lease(LeaseId id, int64_t ttl_ms);
  // Raises the feature level to that of access control.
  Result<> set_access(const auth::Tables& tables);
  // Returns the store, whose applied index is 0. Call once, at the end.
  Result<std::unique_ptr<Store>> finish();

 private:
  Result<> advance_to(Revision revision);
  void close_batch();
  void set(const Blob& key, Revision revision, VersionRef version);
  void drop(std::string_view key);

  std::unique_ptr<Store> store_ = std::make_unique<Store>();
  State& state_;
  Revision last_{1};
  std::shared_ptr<ChangeBatch> batch_;  // of the newest revision; its changes are not in the index yet
};

}  // namespace witan::store
