// Decides which access lists and sequence counters an undo restores for the ancestors of a znode (core U1). An ancestor
// without a key of its own loses both when its last child is deleted (core T2). No I/O.
#pragma once

#include <cstddef>
#include <vector>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

inline constexpr size_t kMostParentNotes = 32;  // of a key and of a page; further notes are dropped

// Reduces `state.parents` to the sequence numbers that must rise, and to the lost access lists that the caller may set.
// Returns notes on the denied lists, and on the parents outside of the request.
std::vector<ParentNote> settle_parents(const store::Past& past, const UndoRequest& request, KeyState& state);

}  // namespace witan::undo
