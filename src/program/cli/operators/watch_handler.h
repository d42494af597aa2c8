// The handlers of watches: programs and HTTP requests.
#pragma once

#include <stop_token>

#include "program/cli/job.h"
#include "program/cli/operators/watch.h"
#include "program/cli/operators/watch_query.h"

namespace witan::cli {

// Returns the job of a watch with `script` or `args`. Processes that the handler leaves in the background keep running.
Job watch_job(const Watch& watch, const WatchUpdate& update, const std::stop_token& stop);

// Blocks until the handler has answered. Errors: Refused, for another status than 2xx; Unknown, without an answer.
Result<> call_watch_handler(const Watch::HttpHandler& handler, const WatchUpdate& update, const std::stop_token& stop);

}  // namespace witan::cli
