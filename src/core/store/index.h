// The ordered map of the store (core S5): keys to version chains. Counts the live keys of a range without walking it.
//
// A B+tree whose inner nodes store the number of live keys below each child. Tree nodes store the eight bytes after the
// common prefix of their keys next to each key, so a search compares whole keys only if these bytes are equal.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/store/version_chain.h"
#include "foundation/base/blob.h"

namespace witan::store {

class Index {
 private:
  // A leaf then has 1,536 bytes and an inner node 2,040, which fill two size classes of the allocator.
  static constexpr uint32_t kFanout = 63;
  static constexpr uint32_t kMaxHeight = 16;

  // Up to kFanout sorted keys. Invariant: all keys share their first `skip` bytes, and heads[i] contains the next eight
  // bytes of keys[i] as a big-endian number, padded with zeros.
  struct KeyBlock {
    uint32_t count = 0;
    uint32_t skip = 0;
    std::array<uint64_t, kFanout> heads;
    std::array<Blob, kFanout> keys;

    struct Found {
      uint32_t at = 0;  // position of the first key >= the wanted one
      bool equal = false;
    };
    Found lower_bound(std::string_view key) const;
    void insert(uint32_t at, Blob key);
    void erase(uint32_t at);
    // Replaces the keys of this block by `from`, which is moved from.
    void assign(std::span<Blob> from);
    // Recomputes `skip` and `heads`.
    void refresh();
  };
  // Only a root may be an empty leaf.
  struct Leaf : KeyBlock {
    std::array<VersionChain, kFanout> chains;
    uint32_t after_insert = 0;  // the position behind the key that was inserted last; only a hint for splits
    Leaf* next = nullptr;
    uint64_t count_live(uint32_t end) const;  // among the first `end` keys
  };
  // Child i contains the keys in [keys[i-1], keys[i]), so there is one child more than keys.
  struct Inner : KeyBlock {
    std::array<KeyBlock*, kFanout + 1> children;
    std::array<uint64_t, kFanout + 1> live;  // live keys below each child
    uint64_t count_live() const;
  };

 public:
  Index();
  ~Index();
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  // The position of a key, or the position at which the key would be inserted. Valid until the next insert() or
  // erase().
  class Place {
   public:
    bool found() const { return found_; }
    const Blob& key() const { return leaf_->keys[at_]; }
    VersionChain& chain() const { return leaf_->chains[at_]; }

   private:
    friend class Index;
    struct Step {
      Inner* node;
      uint32_t child;
    };
    std::array<Step, kMaxHeight> steps_;
    uint32_t depth_ = 0;
    Leaf* leaf_ = nullptr;
    uint32_t at_ = 0;
    bool found_ = false;
  };

  // Iterates over keys in ascending order. Valid until the next insert() or erase().
  class Cursor {
   public:
    bool done() const { return leaf_ == nullptr; }
    const Blob& key() const { return leaf_->keys[at_]; }
    const VersionChain& chain() const { return leaf_->chains[at_]; }
    void next() {
      if (++at_ == leaf_->count) settle();
    }
    // Starts to load a later key and its version, because a long walk otherwise waits for the memory at each key.
    void prefetch() const {
      constexpr uint32_t kAhead = 8;
      const bool is_in_next = at_ + kAhead >= leaf_->count;
      const Leaf* const leaf = is_in_next ? leaf_->next : leaf_;
      const uint32_t at = at_ + kAhead - (is_in_next ? leaf_->count : 0);
      if (leaf == nullptr || at >= leaf->count) return;
      __builtin_prefetch(leaf->keys[at].data());
      leaf->chains[at].prefetch();
    }

   private:
    friend class Index;
    // Moves from the end of a leaf to the next key.
    void settle() {
      while (leaf_ != nullptr && at_ >= leaf_->count) {
        leaf_ = leaf_->next;
        at_ = 0;
      }
    }
    const Leaf* leaf_ = nullptr;
    uint32_t at_ = 0;
  };

  size_t size() const { return size_; }    // keys, including deleted ones that history keeps
  uint64_t live() const { return live_; }  // keys that exist now

  Place find(std::string_view key) const;
  // The chain of `key`; null if the index does not contain the key.
  const VersionChain* chain_of(std::string_view key) const;
  // The present version of `key`; null if there is none.
  const Version* latest(std::string_view key) const;
  Cursor lower_bound(std::string_view key) const;
  // The first key >= `key`; found() is false if there is none.
  Place seek(std::string_view key) const;
  // Moves to the next key; found() is false after the last. Requires found().
  void advance(Place& place) const;

  // Adds `key` with an empty chain. Requires that `place` is the result of find(key) and not found(). `place` then
  // refers to the new key.
  void insert(Place& place, Blob key);
  // Must be called when a chain becomes live (+1) or stops being live (-1).
  void add_live(const Place& place, int delta);
  // Requires found() and a chain that is not live.
  void erase(Place& place);

  // The number of live keys in [begin, end) at present; `end` null: no upper bound.
  uint64_t count_live(std::string_view begin, const std::string_view* end) const;
  // Memory of the tree nodes, without keys and chains.
  size_t node_bytes() const { return leaves_ * sizeof(Leaf) + inners_ * sizeof(Inner); }

  // Checks all invariants and ends the process if one is broken. For tests.
  void check() const;

 private:
  const Leaf& leaf_of(std::string_view key) const;  // the leaf that contains `key` or would contain it
  uint64_t rank(std::string_view key) const;
  void climb(Place& place) const;
  Leaf* new_leaf();
  Inner* new_inner();
  void destroy(KeyBlock* node, uint32_t height);
  void split_leaf(const Place& place, const Blob& key);
  void add_child(const Place& place, uint32_t depth, Blob separator, KeyBlock* right, uint64_t right_live);
  Inner* split_inner(Inner& node, bool appending, Blob& separator);
  void rebalance_leaf(const Place& place);
  void drop_child(const Place& place, uint32_t depth, uint32_t key);
  void rebalance_inner(const Place& place, uint32_t depth);
  struct Seen;
  uint64_t check_node(const KeyBlock* node, uint32_t height, Seen& seen) const;

  size_t size_ = 0;
  uint64_t live_ = 0;
  size_t leaves_ = 0;
  size_t inners_ = 0;
  uint32_t height_ = 0;  // inner levels above the leaves
  KeyBlock* root_;
};

}  // namespace witan::store
