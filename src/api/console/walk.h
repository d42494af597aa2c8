// walk(): reads the keys of a range that a visitor may read, in slices. Each slice shows the state of its own moment.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "api/console/call.h"
#include "core/store/types.h"
#include "foundation/base/function.h"

namespace witan::console {

// Keys that one turn of the state's loop reads without delaying writes noticeably: 0.2 ms.
inline constexpr size_t kLargeSlice = 2048;

struct Walk {
  store::KeyRange range;
  size_t slice = kLargeSlice;
  // Returns false to end the walk before this key. May raise `from`, which is empty at the call, to skip the following
  // keys below it.
  Function<bool(const store::KeyVersion& key, std::string& from)> visit;
  // Gets the key before which the walk has ended; nullopt at the end of the range.
  Function<void(Result<std::optional<std::string>>)> done;
  bool reads_values = true;  // false: the time of a visit does not depend on the size of the value
};

// `done` may run within this call.
void walk(Context& context, Visitor visitor, Walk work);

using RangeDone = Function<void(Result<store::RangeResult>)>;

// Reads from this member's state, with the visitor's rights on keys.
void read_range(Context& context, const Visitor& visitor, const store::Range& range, RangeDone done);
// These two also accept Consul's rules, which show no version of a deleted entry. Revision 0 is the newest.
void read_key(Context& context, const Visitor& visitor, std::string_view key, store::Revision revision, RangeDone done);
void count_prefix(Context& context, const Visitor& visitor, std::string_view prefix, RangeDone done);

}  // namespace witan::console
