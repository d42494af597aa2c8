// The ordered map of the store (core S5): keys to version chains. Counts the live keys of a range without walking it.
//
// A B+tree whose inner nodes store a Summary of each child. Reads use the summaries to skip the subtrees that had no
// key at their revision, because the history of a lock or a queue has far more deleted keys than live keys.
//
// Tree nodes store the eight bytes after the common prefix of their keys next to each key, so a search compares whole
// keys only if these bytes are equal.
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
  // A leaf then has 1,536 bytes and an inner node 3,064, which fill two size classes of the allocator.
  static constexpr uint32_t kFanout = 63;
  static constexpr uint32_t kMaxHeight = 16;

  // The keys below a tree node. The revisions are bounds, which hold for all revisions that can still be read.
  struct Summary {
    uint64_t live = 0;
    Revision first{INT64_MAX};  // no key existed before this revision
    Revision last{0};           // no key was created or deleted after this revision

    bool has_same_keys_as(Revision at) const { return last <= at; }
    // False if unknown.
    bool was_empty(Revision at) const { return first > at || (live == 0 && last <= at); }
    void add(const Summary& other);
  };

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
    // `last` is a known bound for Summary::last.
    Summary summarize(Revision last) const;
    // Starts to load a later key and its version, because a long walk otherwise waits for the memory at each key.
    void prefetch_after(uint32_t position) const {
      constexpr uint32_t kAhead = 8;
      const bool is_in_next = position + kAhead >= count;
      const Leaf* const leaf = is_in_next ? next : this;
      const uint32_t at = position + kAhead - (is_in_next ? count : 0);
      if (leaf == nullptr || at >= leaf->count) return;
      __builtin_prefetch(leaf->keys[at].data());
      leaf->chains[at].prefetch();
    }
  };
  // Child i contains the keys in [keys[i-1], keys[i]), so there is one child more than keys.
  struct Inner : KeyBlock {
    std::array<KeyBlock*, kFanout + 1> children;
    std::array<Summary, kFanout + 1> summaries;
    Summary summarize() const;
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
    void prefetch() const { leaf_->prefetch_after(at_); }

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

  // Iterates over all keys in ascending order, also deleted ones. Valid until the next insert() or erase().
  class Cursor {
   public:
    bool done() const { return leaf_ == nullptr; }
    const Blob& key() const { return leaf_->keys[at_]; }
    const VersionChain& chain() const { return leaf_->chains[at_]; }
    void next() {
      if (++at_ == leaf_->count) settle();
    }
    void prefetch() const { leaf_->prefetch_after(at_); }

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

  size_t size() const { return size_; }          // keys, including deleted ones that history keeps
  uint64_t live() const { return total_.live; }  // keys that exist now
  // True only if no key was created or deleted after `at`.
  bool has_same_keys_as(Revision at) const { return total_.has_same_keys_as(at); }

  Place find(std::string_view key) const;
  // The chain of `key`; null if the index does not contain the key.
  const VersionChain* chain_of(std::string_view key) const;
  // The present version of `key`; null if there is none.
  const Version* latest(std::string_view key) const;
  Cursor lower_bound(std::string_view key) const;

  // A walk at the revision `at` visits all keys that existed then. The walk visits other keys only in leaves where a
  // key was created or deleted after `at`, so a walk at kPresent visits exactly the live keys.
  static constexpr Revision kPresent{INT64_MAX};
  // The first key >= `key` of the walk; found() is false if there is none.
  Place seek(std::string_view key, Revision at) const;
  // Moves to the next key of the walk; found() is false after the last. Requires found().
  void advance(Place& place, Revision at) const {
    ++place.at_;
    if (place.at_ == place.leaf_->count || !place.chain().is_live()) skip_absent(place, at);
  }
  // Like seek(), but faster for a nearby key. Requires found() and key > place.key().
  void advance_to(Place& place, std::string_view key, Revision at) const;
  // Whether the key at `place` existed at `at`. Seldom loads a version.
  bool existed(const Place& place, Revision at) const {
    return summary_of(place).has_same_keys_as(at) ? place.chain().is_live() : place.chain().at(at) != nullptr;
  }

  // Adds `key` with an empty chain. Requires that `place` is the result of find(key) and not found(). `place` then
  // refers to the new key.
  void insert(Place& place, Blob key);
  // Must be called after a chain has become live (+1) or has stopped being live (-1).
  void add_live(const Place& place, int delta);
  // Requires found() and a chain that is not live.
  void erase(Place& place);

  // The number of live keys in [begin, end) at present; `end` null: no upper bound.
  uint64_t count_live(std::string_view begin, const std::string_view* end) const;
  struct Counted {
    uint64_t keys = 0;
    const Blob* resume = nullptr;  // the first key that is not counted yet; null: the count is complete
  };
  // Counts the keys that existed at `at`. Visits only the leaves where a key was created or deleted after `at`.
  // Subtracts their keys from `left`, and stops at 0. Requires that the range is not empty.
  Counted count_at(const KeyRange& range, Revision at, size_t& left) const;
  // Memory of the tree nodes, without keys and chains.
  size_t node_bytes() const { return leaves_ * sizeof(Leaf) + inners_ * sizeof(Inner); }

  // Checks all invariants and ends the process if one is broken. For tests.
  void check() const;

 private:
  const Leaf& leaf_of(std::string_view key) const;  // the leaf that contains `key` or would contain it
  uint64_t rank(std::string_view key) const;
  struct Counter;
  // The summary of the leaf of `place`.
  const Summary& summary_of(const Place& place) const {
    if (place.depth_ == 0) return total_;
    const Place::Step& step = place.steps_[place.depth_ - 1];
    return step.node->summaries[step.child];
  }
  // Moves to the first key of the walk at or after `place`, which may be at the end of its leaf.
  void skip_absent(Place& place, Revision at) const;
  // Moves to the start of the next leaf that may have had a key at `at`. Returns false if there is none.
  static bool next_leaf(Place& place, Revision at);
  Leaf* new_leaf();
  Inner* new_inner();
  void destroy(KeyBlock* node, uint32_t height);
  void split_leaf(const Place& place, const Blob& key);
  // The summaries of the two parts of a split node.
  struct Halves {
    Summary left;
    Summary right;
  };
  void add_child(const Place& place, uint32_t depth, Blob separator, KeyBlock* right, const Halves& halves);
  Inner* split_inner(Inner& node, bool appending, Blob& separator);
  void rebalance_leaf(const Place& place);
  void drop_child(const Place& place, uint32_t depth, uint32_t key);
  void rebalance_inner(const Place& place, uint32_t depth);
  struct Seen;
  // Returns the exact summary of the node.
  Summary check_node(const KeyBlock* node, uint32_t height, Seen& seen) const;

  size_t size_ = 0;
  Summary total_;
  size_t leaves_ = 0;
  size_t inners_ = 0;
  uint32_t height_ = 0;  // inner levels above the leaves
  KeyBlock* root_;
};

}  // namespace witan::store
