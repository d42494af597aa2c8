// ChildWalk: finds the children of one znode at one revision, in slices (core P4a, T3).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/index.h"
#include "core/store/types.h"

namespace witan::store {

// The index must outlive the walk. If commands are applied between steps, the caller must hold a pin on `at`.
class ChildWalk {
 public:
  // `children` is the number of children of the znode at `at`. The walk ends after the last of them.
  ChildWalk(const Index& index, std::string_view path, Revision at, int64_t children);

  // Appends names of children. Subtracts the cost from `left`, one for each key visited, and stops at 0. Returns true
  // at the end. The names are sorted, except that an implied child is at the position of its first descendant.
  bool step(size_t& left, std::vector<std::string>& names);

 private:
  bool is_settled(std::string_view child);

  const Index& index_;
  const Revision at_;
  int64_t missing_;
  std::string prefix_;
  std::string from_;     // the next step starts at this key
  std::string passing_;  // the child whose descendants are being visited
  bool settled_ = false;
};

}  // namespace witan::store
