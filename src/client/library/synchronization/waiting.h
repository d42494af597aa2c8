// Awaitable: an operation of a session that waits for other programs. await() gives it a blocking form and a callback
// form, which both honour a Wait.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/connection/synchronization/queue_rule.h"
#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/engine.h"
#include "client/library/holding_state.h"
#include "client/library/session_state.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "witan/client.h"
#include "witan/wait.h"

namespace witan::library {

// Cancels an operation without a call of its Done. May own the operation. Destroyed on the loop when the wait ends.
using CancelWait = Function<void()>;

template <class T>
struct Awaitable {
  std::string name;  // for errors
  // Runs on the loop. Must own no object of the user. May call Done at once.
  Function<CancelWait(client::Session&, Instant limit, Done<T>)> begin;
};

// The place of a lock or a leadership.
Awaitable<client::Place> first_place_wait(const std::string& name, std::string value,
                                          client::Life life = client::Life::Starting);
// The place that `rule` grants. Fails with the error of `rule`, if any.
Awaitable<client::Place> ruled_place_wait(const std::string& name, Result<client::QueueRule> rule);
inline client::Revision ruled_token(const client::Place& place) { return place.granted; }

// Turns the place into a Holding, which `make` creates from its state.
template <class Held, class Make = Held (*)(std::shared_ptr<HoldingState>)>
Awaitable<Held> to_holding(std::shared_ptr<SessionState> session, Awaitable<client::Place> place,
                           client::Revision (*token)(const client::Place&) = ruled_token,
                           Make make = &Access::holding<Held>) {
  auto begin = [session = std::move(session), enter = std::move(place.begin), token, make = std::move(make)](
                   client::Session& held, Instant limit, Done<Held> done) mutable {
    return enter(held, limit,
                 [session, token, make = std::move(make), done = std::move(done)](Result<client::Place> got) mutable {
                   if (!got) return done(std::move(got).error());
                   done(make(HoldingState::make(session, *got, token(*got))));
                 });
  };
  return {std::move(place.name), std::move(begin)};
}

Error empty_name();  // which would claim all keys below "/"
Error wait_stopped(const std::string& name);

// An operation that has begun. Lives on the loop.
template <class T>
class PendingWait {
 public:
  // Calls `done` once, on the loop. `session` must live until then.
  static void begin(SessionState& session, const Wait& wait, Awaitable<T> operation, Done<T> done) {
    const Instant limit = wait.limit() == Wait::kForever ? Instant::never() : boot_now() + wait.limit();
    session.run([&session, limit, stop = wait.stop(), operation = std::move(operation),
                 done = std::move(done)](client::Session& held) mutable {
      if (stop.stop_requested()) return done(wait_stopped(operation.name));
      const auto pending = std::make_shared<PendingWait>();
      pending->name_ = std::move(operation.name);
      pending->done_ = std::move(done);
      pending->cancel_ = operation.begin(held, limit, [pending](Result<T> result) { pending->end(std::move(result)); });
      if (pending->done_) pending->on_stop_.emplace(stop, OnStop{session, pending});
    });
  }

 private:
  // Runs on the thread that requests the stop.
  struct OnStop {
    SessionState& session;
    std::weak_ptr<PendingWait> weak;

    void operator()() const {
      if (session.engine().forked()) return;
      session.run([stopped = weak](client::Session&) {
        const auto pending = stopped.lock();
        if (pending == nullptr || !pending->done_) return;
        pending->cancel_();
        pending->end(wait_stopped(pending->name_));
      });
    }
  };

  // The stop callback and the operation refer to the session, which `done_` may release.
  void end(Result<T> result) {
    on_stop_.reset();
    cancel_ = nullptr;
    std::exchange(done_, nullptr)(std::move(result));
  }

  std::string name_;
  Done<T> done_;  // null after the end
  CancelWait cancel_;
  std::optional<std::stop_callback<OnStop>> on_stop_;
};

// Blocks until the operation has a result. Errors: Timeout if `wait` was stopped, and those of the operation.
template <class T>
Result<T> await(SessionState& session, const Wait& wait, Awaitable<T> operation) {
  if (auto refused = session.engine().refusal()) return *std::move(refused);
  std::promise<Result<T>> promise;
  std::future<Result<T>> result = promise.get_future();
  PendingWait<T>::begin(session, wait, std::move(operation), [promise = std::move(promise)](Result<T> value) mutable {
    promise.set_value(std::move(value));
  });
  return result.get();
}

// Passes the same result to `callback`, on the callback thread. Keeps the session alive until then.
template <class T>
void await(const std::shared_ptr<SessionState>& session, const Wait& wait, Awaitable<T> operation,
           Callback<T> callback) {
  if (session->engine().refuse(callback)) return;
  PendingWait<T>::begin(
      *session, wait, std::move(operation),
      [session, adopted = session->engine().adopt(std::move(callback))](Result<T> result) mutable {
        session->engine().call_back([session, adopted = std::move(adopted), result = std::move(result)]() mutable {
          run_callback(*adopted, std::move(result));
        });
      });
}

}  // namespace witan::library
