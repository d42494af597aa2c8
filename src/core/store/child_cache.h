// ChildCache: the names of the children of large znodes that were listed recently (core T3).
//
// The keys below a znode are divided into *segments* with one block of names each. A created or deleted child discards
// only the block of its segment, so the next list copies all other blocks and walks one segment of the index. Changes
// of data and changes in the subtrees of children discard nothing.
//
// The cache is local to a member, and affects neither results nor the quota (core C3).
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "core/store/name_list.h"
#include "core/store/types.h"

namespace witan::store {

// A `prefix` is the path of a znode with a final slash. A position (`from`, `to`) is the prefix followed by bytes
// without a slash, so that no segment ends within the subtree of a child. An empty `to` is the end of the children.
class ChildCache {
 public:
  // About half a million names.
  static constexpr size_t kDefaultLimit = size_t{16} << 20;

  explicit ChildCache(size_t limit_bytes = kDefaultLimit) : limit_(limit_bytes) {}
  ChildCache(const ChildCache&) = delete;
  ChildCache& operator=(const ChildCache&) = delete;

  // Starts to follow the changes of a znode's children, or marks the znode as used. `now` is the store's revision.
  void open(std::string_view prefix, Revision now);
  // Must be called when the znode `path` is created or deleted, or becomes explicit or implied.
  void invalidate(std::string_view path, Revision revision);

  struct Found {
    std::string to{};                  // the end of the segment
    std::optional<NameBlock> names{};  // the children in [from, to); nullopt: the caller must walk the index
  };
  // Looks up the segment that contains `from`, for a read at the revision `at`.
  Found find(std::string_view prefix, std::string_view from, Revision at);

  struct Walked {
    std::string_view from;
    std::string_view to;
    Revision at;
    NameBlock names;  // all children in [from, to) at `at`
  };
  // Stores the result of a walk, unless the result is outdated or does not fit.
  void offer(std::string_view prefix, const Walked& walked);

  size_t memory_bytes() const { return memory_; }  // never above the limit

 private:
  struct Segment {
    Revision changed;                  // the children of the segment are the same at all revisions from this one on
    std::optional<NameBlock> names{};  // nullopt: unknown
  };
  // By first position. The first segment begins at the prefix, and each segment ends where the next one begins.
  using Segments = std::map<std::string, Segment, std::less<>>;
  struct Parent {
    std::string prefix;
    Segments segments{};
    size_t memory = 0;
  };

  Parent* parent_at(std::string_view prefix);  // null: not cached
  void add_segment(Parent& parent, std::string_view from, Revision changed);
  void set_names(Parent& parent, Segment& segment, std::optional<NameBlock> names);
  // Merges `segment` into its predecessor if their names fit into one block, because a queue leaves empty segments.
  void merge_backwards(Parent& parent, Segments::iterator segment);
  // Evicts the least recently used parents until `bytes` fit. Returns false if `spared` would be next, or none is left.
  bool make_room(size_t bytes, const Parent* spared);
  void account(Parent& parent, size_t added, size_t removed);

  const size_t limit_;
  size_t memory_ = 0;
  std::list<Parent> parents_;  // the most recently used first
  absl::flat_hash_map<std::string_view, std::list<Parent>::iterator> by_prefix_;
};

}  // namespace witan::store
