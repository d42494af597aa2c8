// ChildWalk: finds the children of one znode at one revision, in slices (core P4a, T3).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/store/child_cache.h"
#include "core/store/index.h"
#include "core/store/name_list.h"
#include "core/store/types.h"

namespace witan::store {

struct State;

// The state must outlive the walk. If commands are applied between steps, the caller must hold a pin on `at`.
class ChildWalk {
 public:
  // `children` is the number of children of the znode at `at`. The walk ends after the last of them.
  ChildWalk(State& state, std::string_view path, Revision at, int64_t children);

  // Appends names of children. Subtracts the cost from `left`, one for each key visited, and stops at 0. Returns true
  // at the end. The names are sorted, except that an implied child is at the position of its first descendant.
  // `names` must be empty at the first step, and the same list at all steps.
  bool step(size_t& left, NameList& names);

 private:
  // Appends the cached segment at from_, or prepares the walk of that segment.
  void begin_segment(size_t& left, NameList& names);
  // Lists the children in [from_, to_). Lowers to_ if a block for the cache is full. Returns true when to_ is reached.
  bool walk(size_t& left, NameList& names);
  bool is_settled(std::string_view child);

  const Index& index_;
  ChildCache* cache_ = nullptr;  // null: the znode has too few children
  const Revision at_;
  int64_t missing_;
  std::string prefix_;
  std::string from_;     // the next step starts at this key; empty after the last segment
  std::string segment_;  // the first position of the segment that is being walked; empty between segments
  std::string to_;       // the end of that segment; empty: the end of the children
  std::string passing_;  // the child whose descendants are being visited
  bool settled_ = false;
};

}  // namespace witan::store
