// Runs the functions of this module on a member, for etcd's port and for the console.
#pragma once

#include <memory>
#include <utility>
#include "core/node/client.h"
#include "services/undo/messages.h"

namespace witan::undo {

// Returns denied(), Exhausted, Invalid or Unavailable.
Error error_of(const node::NotApplied& refusal);

// Runs `work`, which returns a Result<Value> for a store::Past, on the state's loop, and `done` on this loop.
template <class Value, class Work>
void read_past(node::Client& client, const node::Caller& caller, Work work, Function<void(Result<Value>)> done) {
  const auto result = std::make_shared<Result<Value>>(Error());
  client.read_past(
      caller, [result, work = std::move(work)](const store::Past& past) { *result = work(past); },
      [result, done = std::move(done)](const node::Answer<Revision>& read) mutable {
        read ? done(std::move(*result)) : done(error_of(read.error()));
      });
}

// Plans a page, and writes it if the request says so. Errors: those of plan_page() and error_of(); Unknown.
void run_page(node::Client& client, const node::Caller& caller, UndoRequest request,
              Function<void(Result<UndoPage>)> done);

}  // namespace witan::undo
