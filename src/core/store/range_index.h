// RangeIndex: finds the watchers whose range contains a key. Single keys are in a hash map and ranges in an interval
// tree, so that a write does not become slower with the number of watchers of other keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "core/store/types.h"

namespace witan::store {

// Items are numbers chosen by the caller. A range may have several items. A (range, item) pair that is inserted twice
// must be erased twice.
class RangeIndex {
 public:
  RangeIndex();
  ~RangeIndex();

  void insert(const KeyRange& range, uint32_t item);
  // Requires that the pair was inserted.
  void erase(const KeyRange& range, uint32_t item);

  // Appends the item of every pair whose range contains `key`.
  void find(std::string_view key, std::vector<uint32_t>& out) const;

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }

 private:
  struct Node;
  using Link = std::unique_ptr<Node>;
  using Items = std::vector<uint32_t>;
  // Allows lookup by std::string_view, because Debian's Abseil has a string_view type of its own.
  struct KeyHash {
    using is_transparent = void;
    size_t operator()(std::string_view key) const;
  };

  static bool is_single(const KeyRange& range);
  static void remove_item(Items& items, uint32_t item);
  static void refresh(Node& node);
  static void rotate_left(Link& link);
  static void rotate_right(Link& link);
  void insert_into(Link& link, const KeyRange& range, uint32_t item);
  void erase_from(Link& link, const KeyRange& range, uint32_t item);
  static void drop(Link& link);

  absl::flat_hash_map<std::string, Items, KeyHash, std::equal_to<>> singles_;
  Link root_;
  uint64_t priority_ = 0;
  size_t size_ = 0;
};

}  // namespace witan::store
