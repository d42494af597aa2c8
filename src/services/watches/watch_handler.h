// The handlers of watches: programs and HTTP requests.
#pragma once

#include <stop_token>

#include "foundation/os/programs/job.h"
#include "services/watches/watch.h"
#include "services/watches/watch_query.h"

namespace witan::watches {

// Returns the job of a watch with `script` or `args`. Processes that the handler leaves in the background keep running.
os::Job watch_job(const Watch& watch, const WatchUpdate& update, const std::stop_token& stop);

// Blocks until the handler has answered. Errors: Refused, for another status than 2xx; those of http::Exchange.
Result<> call_watch_handler(const Watch::HttpHandler& handler, const WatchUpdate& update, const std::stop_token& stop);

}  // namespace witan::watches
