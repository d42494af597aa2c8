// Finds revisions, and lists the changes in the history of a prefix. Each call does a bounded amount of work. No I/O.
#pragma once

#include <cstddef>
#include <string>
#include <vector>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

// A page ends when it has these bytes, so that its command is far below the limit of a request.
inline constexpr size_t kPageBytes = size_t{256} << 10;

// The error of this module for a missing right.
inline Error denied() { return {Code::Refused, "permission denied"}; }

// Error: OutOfRange, with the revisions that the history has.
Result<> check_in_history(const store::Past& past, Revision revision);
// Error: OutOfRange, also for an age that a step of the clock has made ambiguous.
Result<Location> locate(const store::Past& past, const Moment& moment, WallTime now);

// A time may be one that a clock showed, or a stamp that `witan history` lists. While stamps are ahead, the two select
// different states, and only the user knows which is meant. So a time is not refused like an age, but gets a warning.
// Returns Location::stamp_lead_ms. A time after `now` can only be a stamp.
int64_t lead_behind_time(const store::StampLead& lead, WallTime time, WallTime now);
// For the commands that would take back more than the user means.
Error ambiguous_time(int64_t stamp_lead_ms);

// Errors of both: denied(); OutOfRange.
Result<ChangesPage> list_changes(const store::Past& past, const ChangesRequest& request);

struct DeletedKeys {
  std::vector<Change> keys;
  std::string next;  // the `from` of the next page; empty at the end
};
// Lists the keys of a prefix whose last change is a deletion, except for those of leases and of members.
Result<DeletedKeys> list_deleted(const store::Past& past, const std::string& prefix, const std::string& from);

}  // namespace witan::undo
