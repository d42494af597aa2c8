// OncePerTurn: collects requests for a task, so that the task runs at most once in each turn of a loop.
#pragma once

#include <memory>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/loop.h"

namespace witan::env {

class OncePerTurn {
 public:
  // `task` runs on `loop` and may destroy this object.
  OncePerTurn(Loop& loop, Task task) : loop_(loop), state_(std::make_shared<State>(std::move(task))) {}
  // A scheduled run is cancelled.
  ~OncePerTurn() { state_->cancelled = true; }
  OncePerTurn(const OncePerTurn&) = delete;
  OncePerTurn& operator=(const OncePerTurn&) = delete;

  // Runs the task in the next turn of the loop. Further calls before that have no effect. Called on the loop only.
  void schedule() {
    if (std::exchange(state_->scheduled, true)) return;
    loop_.post([state = state_] {
      if (state->cancelled) return;
      state->scheduled = false;
      state->task();
    });
  }
  bool scheduled() const { return state_->scheduled; }

 private:
  struct State {
    explicit State(Task t) : task(std::move(t)) {}
    Task task;
    bool scheduled = false;
    bool cancelled = false;
  };

  Loop& loop_;
  const std::shared_ptr<State> state_;
};

}  // namespace witan::env
