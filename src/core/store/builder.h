// StoreBuilder: makes a store from the data of another service, without applying commands.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "core/store/command.h"
#include "core/store/store.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"

namespace witan::store {

// One znode as ZooKeeper's clients see it.
struct BuiltZnode {
  std::string_view path;
  Blob value;      // null differs from empty; stat.data_bytes is ignored
  ZnodeStat stat;  // modified 0: never written, so the root, a fixed znode below /zookeeper, or implied (core T2)
  Blob acl;        // encoded as in core/store/acl.h
  ZnodeKind kind = ZnodeKind::Ordinary;
  int64_t ttl_ms = 0;  // for ZnodeKind::Ttl
};

// All revisions of the added znodes must be below `revision`, where the history of the new store begins. Every error is
// Invalid, and its message names the znode. After an error the builder can only be destroyed.
class StoreBuilder {
 public:
  class FromHistory;  // history_builder.h

  explicit StoreBuilder(Revision revision);
  ~StoreBuilder();
  StoreBuilder(const StoreBuilder&) = delete;
  StoreBuilder& operator=(const StoreBuilder&) = delete;

  Result<> add_session(LeaseId id, int64_t ttl_ms);
  // Add sessions before the znodes that they own, and parents before their children. /zookeeper/config is refused,
  // because its data is derived from the membership.
  Result<> add_znode(BuiltZnode znode);
  // Returns the store, whose applied index is 0. Call once, at the end.
  Result<std::unique_ptr<Store>> finish();

 private:
  struct Progress;
  std::unique_ptr<Progress> progress_;
};

}  // namespace witan::store
