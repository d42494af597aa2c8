// NameList: the names in the result of a read of znodes.
//
// The names are packed into immutable blocks, so that a long list needs few allocations and can share its blocks with
// the ChildCache. A block has ZooKeeper's encoding of strings, so that a reply copies whole blocks:
//
//   | length (4 bytes, big-endian) | name | length | name | ...
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/blob.h"

namespace witan::store {

struct NameBlock {
  Blob bytes{};
  size_t count = 0;
};

class NameList {
 public:
  // About 300 names. Only the last name of a block may exceed this size.
  static constexpr size_t kBlockBytes = 8192;

  // Valid until the list changes.
  struct BlockView {
    std::string_view bytes;
    size_t count = 0;

    void append_to(std::vector<std::string_view>& names) const;
  };

  // Adds a name to the *open* block at the end of the list. Closes a full block first.
  void push_back(std::string_view name);
  bool is_block_full() const { return open_.size() >= kBlockBytes; }
  // Returns the names of the open block, and opens a new block.
  NameBlock close_block();
  // Adds the names of `block` without a copy.
  void append(const NameBlock& block);

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  size_t bytes() const { return closed_bytes_ + open_.size(); }
  // No block is empty.
  size_t block_count() const { return closed_.size() + (open_count_ > 0 ? 1 : 0); }
  BlockView block(size_t number) const;
  std::vector<std::string_view> views() const;  // valid until the list changes
  std::vector<std::string> strings() const;

 private:
  std::vector<NameBlock> closed_;
  std::string open_;
  size_t open_count_ = 0;
  size_t closed_bytes_ = 0;
  size_t size_ = 0;
};

}  // namespace witan::store
