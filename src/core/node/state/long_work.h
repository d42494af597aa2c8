// LongWork: work on the state that would delay other clients, and therefore runs in slices of about a millisecond, one
// slice in each turn of the loop (core P4a). Runs on the state's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "core/node/client.h"
#include "core/node/state/subscribers.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/memory_queue.h"
#include "foundation/env/turns.h"

namespace witan::node {

// The answer to a client whose work ended because the store was replaced.
inline NotApplied state_replaced() { return {Refusal::LeaderChanged, "a snapshot replaced the state"}; }

inline NotApplied no_memory() { return {Refusal::NoMemory, "large answers use too much memory"}; }
// The answer to a client whose work has got no reservation.
inline NotApplied refusal_of_wait(const Error& error) {
  return error.code == Code::Exhausted ? no_memory() : state_replaced();
}

class LongWork {
 public:
  LongWork(env::Loop& loop, Subscribers& subscribers, const env::MemoryBudget& memory)
      : turns_(loop), reservations_(loop, memory, env::MemoryUse::Answers), subscribers_(subscribers) {}

  // Runs `slice` in later turns until it returns true. If the store is replaced before that, `cancelled` runs instead.
  void add(Function<bool()> slice, Task cancelled = {}, std::string_view sender = {}) {
    turns_.add(std::move(slice), std::move(cancelled), sender);
  }
  // Work with a large result waits here for its memory.
  env::MemoryQueue& reservations() { return reservations_; }
  const env::MemoryQueue& reservations() const { return reservations_; }

  // A slice returns the result, or nullopt if the work is not finished.
  template <class Value>
  using Slice = Function<std::optional<Value>()>;
  // Runs `slice` until it returns a result, which `done` receives on the client's loop. The first slice runs at once,
  // or behind other long work if `waits` is true.
  template <class Value>
  void answer(ClientId client, Slice<Value> slice, Function<void(Answer<Value>)> done, bool waits = false);

  // Ends all work, because the store is replaced.
  void cancel_all() {
    reservations_.cancel_all();
    turns_.cancel_all();
  }
  size_t size() const { return turns_.size() + reservations_.size(); }

 private:
  env::Turns turns_;
  env::MemoryQueue reservations_;
  Subscribers& subscribers_;
};

template <class Value>
void LongWork::answer(ClientId client, Slice<Value> slice, Function<void(Answer<Value>)> done, bool waits) {
  const auto reply = subscribers_.reply_to(client, std::move(done));
  const auto step = [reply](Slice<Value>& next) {
    std::optional<Value> value = next();
    if (!value) return false;
    reply(std::move(*value));
    return true;
  };
  if (!waits && step(slice)) return;
  add([step, slice = std::move(slice)]() mutable { return step(slice); },
      [reply] { reply(std::unexpected(state_replaced())); });
}

}  // namespace witan::node
