// VersionChain: the versions of one key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/store/types.h"

namespace witan::store {

// The versions of one key in order of revision, including deletions. Takes eight bytes, because most keys have one live
// version, which the chain references directly; any other chain is a vector on the heap. Invariant: revisions strictly
// ascend, and the first step is a deletion only if it is kept for watches from the compacted revision (etcd #19179).
class VersionChain {
 public:
  struct Step {
    Revision at;
    VersionRef version;  // null: deleted
  };

  VersionChain() = default;
  VersionChain(VersionChain&& other) noexcept : bits_(std::exchange(other.bits_, 0)) {}
  VersionChain& operator=(VersionChain&& other) noexcept {
    std::swap(bits_, other.bits_);
    return *this;
  }
  ~VersionChain() { clear(); }

  bool empty() const { return bits_ == 0; }
  size_t size() const { return bits_ == 0 ? 0 : is_many() ? many()->size() : 1; }

  // The newest step. latest() is null if the chain is empty or the key is deleted; latest_revision() is 0 if the chain
  // is empty.
  const Version* latest() const { return is_many() ? many()->back().version.get() : single(); }
  bool is_live() const { return bits_ != 0 && (bits_ & kDeleted) == 0; }  // loads no version
  Revision latest_revision() const;
  VersionRef latest_ref() const { return share(latest()); }
  // The version at `revision`: that of the newest step not after it.
  const Version* at(Revision revision) const;

  // The i-th step, oldest first. Requires i < size().
  Revision revision_of(size_t i) const { return is_many() ? (*many())[i].at : single()->mod_revision; }
  const Version* version_of(size_t i) const { return is_many() ? (*many())[i].version.get() : single(); }

  // Adds a step, or replaces the newest step if it has the same revision. Requires revision >= latest_revision().
  void push(Revision revision, VersionRef version);
  // Removes the newest step. Requires that the step has this revision.
  void pop(Revision revision);
  // Removes the steps that no read at `revision` or later can see, except a deletion exactly at `revision`. Returns the
  // number of removed steps.
  size_t trim(Revision revision);

  // Starts to load the versions into the cache.
  void prefetch() const { __builtin_prefetch(many()); }

  // Returns a new reference to `version`.
  static VersionRef share(const Version* version) {
    if (version != nullptr) version->references.fetch_add(1, std::memory_order_relaxed);
    return VersionRef(version);
  }

 private:
  using Many = std::vector<Step>;

  static constexpr uintptr_t kMany = 1;
  static constexpr uintptr_t kDeleted = 2;  // the newest step of a Many is a deletion

  bool is_many() const { return (bits_ & kMany) != 0; }
  Many* many() const { return reinterpret_cast<Many*>(bits_ & ~(kMany | kDeleted)); }
  const Version* single() const { return reinterpret_cast<const Version*>(bits_); }
  void clear();
  // Sets kDeleted from the newest step.
  void update_deleted();
  // Returns to the inline form if one live step is left, or to the empty chain if none is left.
  void shrink();

  uintptr_t bits_ = 0;  // 0: empty; with kMany: an owned Many; otherwise one owned reference to a Version
};

}  // namespace witan::store
