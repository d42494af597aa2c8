// Directories: the directory index (core T1-T4). Stores what ZooKeeper clients see of the children of a znode.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <absl/container/inlined_vector.h>

#include "core/store/child_cache.h"
#include "core/store/digest.h"
#include "core/store/index.h"
#include "core/store/store.h"
#include "core/store/table.h"
#include "foundation/base/blob.h"

namespace witan::store {

// Orders Blobs by bytes. Lookups need no Blob.
struct BlobLess {
  using is_transparent = void;
  bool operator()(std::string_view a, std::string_view b) const { return a < b; }
};

// One row for each znode that has children, and for each existing znode that had children. The caller reports every key
// that is created or deleted. Changes of values need no call. Keys that are not paths are ignored.
//
// A znode is explicit if its key exists, and implied if only keys below its path exist (core T2).
class Directories {
 public:
  using Rows = Table<Blob, Directory, BlobLess>;

  // `index` tells whether a znode is explicit. The rows are added to `digest`. Both must outlive this object.
  Directories(const Index& index, DigestSum& digest) : index_(index), digest_(digest) {}

  // The effect of a created or deleted key on the znodes that ZooKeeper clients see.
  struct Effect {
    // The znode itself was created or deleted. False: the znode is implied before or after the change (core T2).
    bool itself = true;
    // Implied ancestors that were created or deleted with the znode, from the nearest one up. Views into the key.
    absl::InlinedVector<std::string_view, 2> implied;
    // The deleted znodes that had children once, each with Directory::created.
    absl::InlinedVector<std::pair<std::string_view, int64_t>, 2> counters;
  };
  // `key` was created or deleted at `revision`. Requires that the index is up to date. Returns nullopt if `key` is not
  // a znode.
  std::optional<Effect> key_created(std::string_view key, Revision revision);
  std::optional<Effect> key_deleted(std::string_view key, Revision revision);
  // Raises Directory::created to `sequence`. Requires that the znode exists.
  void raise_sequence(std::string_view path, int64_t sequence, Revision revision);

  bool znode_exists(std::string_view path) const;
  Directory of(std::string_view path) const;
  bool has_row(std::string_view path) const { return rows_.find(path) != nullptr; }

  ChildCache& child_cache() { return child_cache_; }
  Rows& rows() { return rows_; }
  const Rows& rows() const { return rows_; }
  // Replaces the row that was computed from the keys by a row of a snapshot. Returns false if the row contradicts the
  // keys.
  bool restore(std::string_view path, const Directory& row);
  int64_t memory_bytes() const { return memory_; }
  // Znodes below "/", including implied znodes.
  int64_t znodes() const { return znodes_; }

 private:
  // Like znode_exists(), but requires a valid path.
  bool path_exists(std::string_view path) const;
  bool has_children(std::string_view path) const;
  bool is_explicit(std::string_view path) const { return index_.latest(path) != nullptr; }
  void add_child(std::string_view parent, Revision revision);
  void remove_child(std::string_view parent, Revision revision);
  void drop_row(std::string_view path, Effect& effect);

  const Index& index_;
  DigestSum& digest_;
  Rows rows_;
  ChildCache child_cache_;
  int64_t memory_ = 0;
  int64_t znodes_ = 0;
};

}  // namespace witan::store
