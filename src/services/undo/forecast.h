// Judges a whole undo during its preview, so that an undo that cannot be completed changes nothing. No I/O.
//
// Apply judges each page alone. So each page of the preview adds its writes to a Forecast, and the client reads the
// verdict after the last page. Nothing is reserved: other writers can still take the room before the undo ends.
#pragma once

#include "core/store/past.h"
#include "services/undo/messages.h"
#include "services/undo/planner.h"

namespace witan::undo {

// Returns `request.forecast`, which must be set, with the page of `plan` added.
Forecast extend_forecast(const store::Past& past, const UndoRequest& request, const Plan& plan);

// The verdict after the last page. Leaves Forecast::drops_history to the caller, which may continue from a backup.
// Errors: Exhausted, for a quota or a size; Refused, for rights.
Result<> judge(const Forecast& forecast);

}  // namespace witan::undo
