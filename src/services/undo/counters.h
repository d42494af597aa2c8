// Recognizes the keys of the library's Counter. A counter that an undo rolled back would return its ids a second time,
// and so would a deleted counter that stayed absent. So an undo takes back only a deletion (core U2).
#pragma once

#include <string_view>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

// True if the history has the lasting mark of the counter, or the marker of an increment. Libraries before 0.7.0 write
// only markers, which end with their sessions. But the history keeps a marker as long as it keeps its increment.
bool is_counter(const store::Past& past, std::string_view key);

// True for the lasting mark, which an undo must not delete while it leaves the counter.
bool is_counter_mark(std::string_view key);

// Returns the last version before a deletion in (since, seen]. If programs have created the counter again, returns the
// version with the highest number. Null without such a version.
const store::Version* deleted_counter(const store::Past& past, std::string_view key, Revision since, Revision seen);

// True if both values are numbers, and `value` is the higher one.
bool is_higher_number(std::string_view value, std::string_view other);

}  // namespace witan::undo
