// InputReservation: the memory for one large request, which is reserved before the request is received (core P5).
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include "foundation/env/memory_queue.h"

namespace witan::api {

// Belongs to the loop of its queue. The destructor returns the memory, or ends the wait.
class InputReservation {
 public:
  // Requires is_idle(). If is_waiting() is true afterwards, `done` runs later, with false if no memory became free in
  // time.
  void request(env::MemoryQueue& queue, std::string_view sender, size_t bytes, Function<void(bool)> done) {
    state_ = std::make_shared<State>();
    const std::weak_ptr<State> weak = state_;
    auto start = [weak](Result<env::Reservation> memory) {
      const std::shared_ptr<State> state = weak.lock();
      if (state == nullptr) return;
      if (memory) state->memory = *memory;
      if (state->done) state->done(memory.has_value());
    };
    queue.add(sender, {bytes, [weak] { return !weak.expired(); }, std::move(start)});
    state_->done = std::move(done);
  }
  void release() { state_ = nullptr; }

  bool is_idle() const { return state_ == nullptr; }
  bool is_waiting() const { return state_ != nullptr && state_->memory == nullptr; }
  size_t size() const { return is_idle() || is_waiting() ? 0 : state_->memory->size(); }

 private:
  struct State {
    env::Reservation memory;
    Function<void(bool)> done;
  };
  std::shared_ptr<State> state_;
};

}  // namespace witan::api
