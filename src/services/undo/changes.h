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

// Errors of both: denied(); OutOfRange.
Result<ChangesPage> list_changes(const store::Past& past, const ChangesRequest& request);

struct DeletedKeys {
  std::vector<Change> keys;
  std::string next;  // the `from` of the next page; empty at the end
};
// Lists the keys of a prefix whose last change is a deletion, except for those of leases and of members.
Result<DeletedKeys> list_deleted(const store::Past& past, const std::string& prefix, const std::string& from);

}  // namespace witan::undo
