// HiddenTable: the znodes below /zookeeper (core T5), which only ZooKeeper clients can see. They have no history. Each
// znode is one row with all its data, because there are few of them.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/store/digest.h"
#include "core/store/directory.h"
#include "core/store/store.h"
#include "core/store/table.h"
#include "foundation/base/blob.h"

namespace witan::store {

struct HiddenRow {
  VersionRef version;  // null: a base znode whose data was never set
  Directory children;  // without the base znodes
};

// The base znodes /zookeeper, /zookeeper/quota and /zookeeper/config always exist. They have a row only after a change.
class HiddenTable {
 public:
  using Rows = Table<Blob, HiddenRow, BlobLess>;

  explicit HiddenTable(DigestSum& digest) : digest_(digest) {}

  static bool is_base(std::string_view path);
  // The number of base znodes among the children of `path`. "/" has one, /zookeeper.
  static int64_t base_children(std::string_view path);

  bool exists(std::string_view path) const { return is_base(path) || rows_.find(path) != nullptr; }
  const Version* latest(std::string_view path) const;
  // Includes the base znodes.
  int64_t znodes() const;

  // set() and erase() require a hidden path whose parent exists, and update the parent.
  void set(std::string_view path, VersionRef version);
  // Requires that the znode exists, has no children and is not a base znode.
  void erase(std::string_view path, Revision at);

  // Inserts a row of a snapshot.
  void restore(std::string_view path, HiddenRow row);
  Rows& rows() { return rows_; }
  const Rows& rows() const { return rows_; }
  int64_t memory_bytes() const { return memory_; }

 private:
  HiddenRow take(std::string_view path);
  void put(std::string_view path, HiddenRow row);

  DigestSum& digest_;
  Rows rows_;
  int64_t memory_ = 0;
};

}  // namespace witan::store
