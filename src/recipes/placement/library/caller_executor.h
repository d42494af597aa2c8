// CallerExecutor: runs plans and the user's callbacks on the thread that has made a blocking call.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>

#include "client/library/session_state.h"
#include "foundation/base/function.h"
#include "recipes/placement/controller.h"
#include "witan/placement.h"

namespace witan::library {

// Owns no object of the user: its tasks refer to the arguments of the call, and run only inside serve(). All functions
// may be called from any thread.
class CallerExecutor {
 public:
  // Runs `task` inside serve(). If 100 tasks wait, the oldest one is dropped.
  void post(Task task);
  // Makes serve() return after the tasks so far. Only the first result counts.
  void end(Result<> result);
  // Runs the tasks until end(). Returns nothing if `wait` ends first.
  std::optional<Result<>> serve(const Wait& wait = Wait::kForever);

  // The handlers of a controller, without on_error. All arguments must live until serve() has returned.
  placement::ControllerHandlers controller_handlers(SessionState& session, const ControlOptions& options);

 private:
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Task> tasks_;
  Task plan_;  // the latest one, because a controller that asks again has lost the interest in the earlier one
  std::optional<Result<>> result_;
};

// Errors: Invalid for a wrong name.
Result<placement::ControllerOptions> controller_options(const ControlOptions& options, const std::string& default_name);

}  // namespace witan::library
