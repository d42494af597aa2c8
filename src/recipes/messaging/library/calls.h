// MessengerCalls: the calls and subscriptions of a messenger. They have a loop of their own, so that they cannot delay
// the renewal of leases.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "client/library/engine.h"
#include "foundation/base/function.h"
#include "recipes/messaging/caller.h"
#include "recipes/messaging/library/group_network.h"
#include "recipes/messaging/library/shared_loop.h"
#include "recipes/messaging/library/subscribers.h"
#include "witan/wait.h"

namespace witan::library {

// Its thread keeps the object alive until end(). All functions may be called from any thread.
class MessengerCalls {
 public:
  // Begins an operation on the loop, and returns the task that cancels it. Done must not run inside the call.
  template <class T>
  using Operation = Function<Task(messaging::Caller&, Instant deadline, Done<T>)>;

  // Errors: Exhausted without descriptors or threads.
  static Result<std::shared_ptr<MessengerCalls>> start(std::shared_ptr<Engine> engine,
                                                       messaging::Caller::Identity identity,
                                                       std::shared_ptr<os::TlsCredentials> credentials);
  MessengerCalls(std::shared_ptr<Engine> engine, messaging::Caller::Identity identity,
                 std::shared_ptr<os::TlsCredentials> credentials);

  // Null without TLS.
  const std::shared_ptr<os::TlsCredentials>& credentials() const { return credentials_; }

  // Take the events and refusals of a messaging::Follower.
  void on_events(std::vector<messaging::Event> events);
  void on_refused(Error error);
  void end_subscriptions(Error error);
  // Cancels all operations, and ends the subscriptions and the thread.
  void end();

  Watch subscribe(Callback<GroupEvent> on_event);

  template <class T>
  Result<T> wait(Operation<T> operation, const Wait& wait) {
    SharedLoop::Guest guest;
    std::optional<Result<T>> result;
    loop_.await(guest, launch<T>(std::move(operation), wait, [&](Result<T> value) {
                  result = std::move(value);
                  loop_.finish(guest);
                }));
    return *std::move(result);
  }

  // Passes the result to `callback`, on the callback thread. `bytes` count against Caller::kMaxUnanswered until then,
  // because a program can begin operations faster than the loop and the callback thread take them.
  template <class T>
  void begin(Operation<T> operation, size_t bytes, const Wait& wait, Callback<T> callback) {
    bytes += messaging::kOverhead;
    if (pending_.fetch_add(bytes) + bytes > messaging::Caller::kMaxUnanswered) {
      pending_ -= bytes;
      return engine_->call_back(
          [callback = std::move(callback)] { run_callback(callback, messaging::Caller::too_many_calls()); });
    }
    loop_.post(
        launch<T>(std::move(operation), wait, [this, bytes, callback = std::move(callback)](Result<T> value) mutable {
          complete([this, bytes, callback = std::move(callback), value = std::move(value)]() mutable {
            pending_ -= bytes;
            run_callback(callback, std::move(value));
          });
        }));
  }

 private:
  // Cancels an operation when a stop is requested.
  struct Cancellation {
    Task cancel;
    std::optional<std::stop_callback<Task>> on_stop;
  };

  template <class T>
  Task launch(Operation<T> operation, const Wait& wait, Done<T> done) {
    return [this, operation = std::move(operation), deadline = loop_.loop().now() + wait.limit(), stop = wait.stop(),
            done = std::move(done)]() mutable {
      if (!stop.stop_possible()) return void(operation(caller_, deadline, std::move(done)));
      const auto cancellation = std::make_shared<Cancellation>();
      cancellation->cancel =
          operation(caller_, stop.stop_requested() ? Instant() : deadline,
                    [cancellation, done = std::move(done)](Result<T> value) mutable { done(std::move(value)); });
      cancel_on(stop, cancellation);
    };
  }
  void cancel_on(const std::stop_token& stop, const std::shared_ptr<Cancellation>& cancellation);
  // Runs `callback` on the callback thread, together with the others of this turn.
  void complete(Task callback);
  void flush_completions();
  // Posts to the loop, if this object still exists.
  std::function<void(Task)> poster();

  const std::shared_ptr<Engine> engine_;
  std::weak_ptr<MessengerCalls> self_;
  std::atomic<size_t> pending_ = 0;  // bytes of the operations of begin()
  SharedLoop loop_;
  const std::shared_ptr<os::TlsCredentials> credentials_;
  const std::unique_ptr<env::Network> tls_;  // null without TLS
  // Used on the loop only:
  messaging::Caller caller_;
  MessengerSubscribers subscribers_;
  std::vector<Task> completions_;
};

// For operations of other recipes. Errors: those with which all calls of the messenger fail.
Result<std::shared_ptr<MessengerCalls>> calls_of(const Messenger& messenger);

}  // namespace witan::library
