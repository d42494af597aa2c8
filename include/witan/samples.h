// Samples: constructed arguments for unit tests of handlers, which then need no worker and no controller.
//
//   witan::Task task = witan::testing::make_task({.data = "two books"});
//   EXPECT_EQ(send_order(task).value(), "sent");
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "witan/export.h"
#include "witan/holding.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/tasks.h"

namespace witan::testing {

struct TaskSample {
  std::string id = "sample";
  std::string data{};
  int attempt = 1;
  int generation = 1;
  std::chrono::nanoseconds timeout = std::chrono::hours(1);  // only for time_left()
  std::string queue = "/samples";                            // must have no worker
};

struct TransitionSample {
  int partition = 0;
  std::string from = "offline";
  std::string to = "replica";  // also the state of the role
  TransitionReason reason = TransitionReason::Assigned;
  // As in DataTransition.
  DataOrigin origin = DataOrigin::None;
  int64_t epoch = 0;
  int64_t held_epoch = 0;
  std::vector<Holder> online_holders{};
  std::string ticket{};
  std::string placement = "/samples";  // the role's key is below this name
};

// These two functions need no server. The result is held until release(), which simulates a loss. Its fencing token is
// higher than those of their earlier results, and its transactions fail with Unavailable. A DataTransition is also a
// Transition, and its role() serves the handlers of a partition.
WITAN_API TaskAttempt make_task(const TaskSample& sample = {});
WITAN_API DataTransition make_transition(const TransitionSample& sample = {});

// The same with a key under the session's lease, so that transactions commit and are fenced. After a commit of
// completion(), TaskQueue::get() shows the result. Errors: Invalid above a limit of tasks; those of a write.
WITAN_API Result<TaskAttempt> make_task(const Session& session, const TaskSample& sample = {});
WITAN_API Result<DataTransition> make_transition(const Session& session, const TransitionSample& sample = {});

// Asks the stop token of a sample to stop while the sample stays held, as an orderly hand-over does. The stop token of
// a constructed transition is that of its role.
WITAN_API void request_stop(const Holding& sample);

}  // namespace witan::testing
