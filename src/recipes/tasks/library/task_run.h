// TaskRun: the state behind a TaskAttempt.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/library/boot_clock.h"
#include "client/library/holding_state.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/worker.h"
#include "witan/tasks.h"

namespace witan::library {

// One call of a handler.
struct TaskRun {
  static TaskAttempt attempt(std::shared_ptr<HoldingState> holding, std::shared_ptr<TaskRun> run) {
    return {std::move(holding), std::move(run)};
  }
  static const HoldingState& holding_of(const TaskAttempt& attempt) { return *attempt.state_; }
  static const TaskRun& of(const TaskAttempt& attempt) { return *attempt.run_; }

  const tasks::Worker::RunId id;
  const tasks::Keys keys;
  const tasks::Claim claim;
  const std::string data;
  const WallTime wall_start;                   // only the loop has a wall clock
  const std::function<void()> await_return{};  // calls that function of the worker; null for a sample
  const Instant start = boot_now();
  std::atomic<bool> completes_itself = false;                // the handler has called completion()
  std::atomic<milliseconds> retry_pause = milliseconds(-1);  // negative: the backoff applies
  std::atomic<bool> keeps_result = false;
};

}  // namespace witan::library
