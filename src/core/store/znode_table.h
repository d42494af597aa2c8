// ZnodeTable: access list, kind and time to live of znodes of the ZooKeeper view. Most znodes have only defaults and
// need no row.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/btree_set.h>

#include "core/store/command.h"
#include "core/store/digest.h"
#include "core/store/directory.h"
#include "core/store/table.h"
#include "foundation/base/blob.h"

namespace witan::store {

struct ZnodeRow {
  Blob acl;  // null: everybody may do everything
  int64_t acl_version = 0;
  ZnodeKind kind = ZnodeKind::Ordinary;
  int64_t ttl_ms = 0;

  bool is_plain() const { return acl.is_null() && acl_version == 0 && kind == ZnodeKind::Ordinary; }
  friend bool operator==(const ZnodeRow&, const ZnodeRow&) = default;
};

class ZnodeTable {
 public:
  using Rows = Table<Blob, ZnodeRow, BlobLess>;

  explicit ZnodeTable(DigestSum& digest) : digest_(digest) {}

  bool empty() const { return rows_.size() == 0; }
  // The row of the znode, or the defaults if it has none.
  ZnodeRow of(std::string_view path) const { return of(path, empty() ? nullptr : rows_.find(path)); }
  // Like of(path) for a row that was found already; null: no row.
  static ZnodeRow of(std::string_view path, const ZnodeRow* row);
  // The access list only; null if everybody may do everything.
  Blob acl_of(std::string_view path) const;
  // The charge of the stored row for the memory of a prefix; 0 without a row.
  int64_t charge_of(std::string_view path) const;
  // The paths in `range` that have an access list, with the list.
  std::vector<std::pair<Blob, Blob>> acls_in(const KeyRangeView& range) const;
  // Stores the row, or deletes it if it contains only defaults. Equal access lists share one buffer.
  void set(std::string_view path, ZnodeRow row);
  void drop(std::string_view path);

  Rows& rows() { return rows_; }
  const Rows& rows() const { return rows_; }
  // Containers and TTL znodes.
  const absl::btree_set<Blob, BlobLess>& expiring() const { return expiring_; }
  int64_t memory_bytes() const { return memory_; }

 private:
  Blob intern(const Blob& acl);
  void release(const Blob& acl);

  DigestSum& digest_;
  Rows rows_;
  absl::btree_set<Blob, BlobLess> expiring_;
  std::map<std::string_view, std::pair<Blob, size_t>> acls_;  // reference counts of the distinct access lists
  int64_t memory_ = 0;
};

}  // namespace witan::store
