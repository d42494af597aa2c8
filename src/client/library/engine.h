// Engine: owns the threads of one client, and posts calls from any thread to the protocol objects of client/connection.
//
// There are three threads. The loop runs the protocol and no user code, so that user code cannot delay lease renewals.
// The callback thread runs the user's callbacks. The thread of LeaseStops triggers stop tokens when a lease is lost.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/channel.h"
#include "client/library/boot_clock.h"
#include "client/library/client_config.h"
#include "client/library/lease_stops.h"
#include "client/library/user_code.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "foundation/os/tls_client.h"
#include "witan/client.h"

namespace witan::library {

template <class T>
using Done = Function<void(Result<T>)>;

// An asynchronous call. Runs on the loop, and passes its result to Done, at once or later.
template <class T>
using Call = Function<void(client::Api&, Done<T>)>;

// Calls `done` exactly once: with the result, or with an error if the client ends before there is a result.
template <class T>
class Completion {
 public:
  explicit Completion(Done<T> done) : done_(std::move(done)) {}
  Completion(Completion&& other) noexcept : done_(std::exchange(other.done_, nullptr)) {}
  Completion& operator=(Completion&&) = delete;
  ~Completion() {
    if (done_) finish(Error{Code::Unknown, "the client was destroyed before the answer arrived"});
  }
  void operator()(Result<T> result) { finish(std::move(result)); }

 private:
  void finish(Result<T> result) { std::exchange(done_, nullptr)(std::move(result)); }

  Done<T> done_;
};

// All functions may be called from any thread. In a forked child only refusal() and forked() may be called, because the
// threads do not exist and a mutex may be locked for ever.
class Engine {
 public:
  // Does not fail: see refusal(). client/library/engines.h describes the end of an engine.
  static std::shared_ptr<Engine> start(const std::string& endpoints, const ClientOptions& options);

  Engine(Result<ClientConfig> config, Duration timeout);
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  // Returns the error with which every call fails, if any: the process was forked or exits, the client's arguments are
  // invalid, or the threads could not be started.
  std::optional<Error> refusal() const;
  bool forked() const;

  // Runs `task` on the loop, in the order of the calls. Drops the task if the client could not be started.
  void post(Function<void(client::Api&)> task);
  // Runs `task` on the callback thread, after all earlier callbacks. `task` calls the user by run_callback().
  // Without that thread, the task runs inside this call.
  void call_back(Task task) { callbacks_ != nullptr ? callbacks_->loop().post(std::move(task)) : task(); }
  bool is_in_callback() const { return callbacks_ != nullptr && callbacks_->id() == std::this_thread::get_id(); }

  // Shares an object of the user, such as a callback, with the loop. The last reference can be dropped on any thread.
  // The object is destroyed on the callback thread, because its destructor may block or call the library.
  template <class T>
  std::shared_ptr<T> adopt(T object) {
    if (refusal()) return std::make_shared<T>(std::move(object));
    return {new T(std::move(object)),
            [thread = callbacks_](T* dropped) { thread->loop().post([owned = std::unique_ptr<T>(dropped)] {}); }};
  }

  // Waits for the result of `call`.
  template <class T>
  Result<T> wait(Call<T> call) {
    if (auto refused = refusal()) return *std::move(refused);
    std::promise<Result<T>> promise;
    std::future<Result<T>> result = promise.get_future();
    start_call<T>(std::move(call),
                  [promise = std::move(promise)](Result<T> value) mutable { promise.set_value(std::move(value)); });
    return result.get();
  }
  // Passes the result of `call` to `callback`, on the callback thread.
  template <class T>
  void begin(Call<T> call, Callable<void(Result<T>)> callback) {
    if (refuse(callback)) return;
    start_call<T>(std::move(call), [this, callback = std::move(callback)](Result<T> result) mutable {
      call_back([callback = std::move(callback), result = std::move(result)]() mutable {
        run_callback(callback, std::move(result));
      });
    });
  }
  // Passes the error of refusal() to `callback`; returns false if there is no error. In a forked child the callback
  // runs inside this call, because the child has no callback thread.
  template <class T>
  bool refuse(const Callable<void(Result<T>)>& callback) {
    auto refused = refusal();
    if (!refused) return false;
    if (forked()) {
      run_callback(callback, *std::move(refused));
    } else {
      call_back([callback, error = *std::move(refused)]() mutable { run_callback(callback, std::move(error)); });
    }
    return true;
  }

  Duration timeout() const { return timeout_; }
  const std::vector<env::Address>& endpoints() const { return endpoints_; }  // empty if they are invalid
  // Whether the client uses TLS or logs in, so that the cluster does not serve everybody in plain text.
  bool is_secured() const { return logs_in_ || uses_tls(); }
  // Passes an event to the listeners of watch_troubles().
  void report(Error error) {
    post([error = std::move(error)](client::Api& api) { api.troubles().report(error); });
  }
  LeaseStops& stops() { return stops_; }

  // ---- For client/library/engines.cc
  bool uses_tls() const { return network_ && network_->uses_tls(); }
  std::vector<std::thread::id> threads_with_user_code() const;
  // Waits until the servers have received all earlier requests, for a second at most.
  void flush();
  // Closes all sessions, flushes, closes the connection for good, and calls `done` on the loop. Returns false, and
  // drops `done`, if the client could not be started.
  bool begin_exit(Task done);

 private:
  template <class T>
  void start_call(Call<T> call, Done<T> done) {
    post([call = std::move(call), done = Completion<T>(std::move(done))](client::Api& api) mutable {
      call(api, std::move(done));
    });
  }
  Result<> start_threads();

  const pid_t process_;
  const Duration timeout_;
  std::vector<env::Address> endpoints_;  // constant after the construction
  bool logs_in_ = false;                 // likewise
  std::optional<Error> start_error_;
  std::atomic<bool> exiting_ = false;
  std::shared_ptr<os::LoopThread> callbacks_;  // null if the thread could not be started
  LeaseStops stops_;
  os::Network plain_{{.drops_undelivered = true, .closes_in_children = true}};
  std::optional<os::ClientNetwork> network_;  // none if the client could not be started
  std::optional<os::LoopThread> loop_;
  std::optional<BootLoop> boot_loop_;
  std::optional<BootNetwork> boot_network_;
  std::unique_ptr<client::Channel> channel_;
  std::unique_ptr<client::Api> api_;  // created on the loop, before its first use
};

// Owns an object that is created, used and destroyed on the loop of an engine.
template <class T>
class OnLoop {
 public:
  OnLoop(std::shared_ptr<Engine> engine, Function<std::unique_ptr<T>(client::Api&)> create)
      : engine_(std::move(engine)), slot_(std::make_unique<Slot>()) {
    if (engine_->forked()) return;
    engine_->post(
        [slot = slot_.get(), create = std::move(create)](client::Api& api) mutable { slot->object = create(api); });
  }
  // Does not wait. A forked child leaks the object, because its destructor would use the threads of the parent.
  ~OnLoop() {
    if (engine_->forked()) {
      [[maybe_unused]] Slot* leaked = slot_.release();
    } else {
      engine_->post([slot = std::move(slot_)](client::Api&) {});
    }
  }
  OnLoop(const OnLoop&) = delete;
  OnLoop& operator=(const OnLoop&) = delete;

  // Runs `task` after all earlier tasks. Requires: the process was not forked.
  void run(Function<void(T&)> task) {
    engine_->post([slot = slot_.get(), task = std::move(task)](client::Api&) mutable { task(*slot->object); });
  }

  // Called on the loop only.
  T& object() const { return *slot_->object; }

  Engine& engine() const { return *engine_; }
  const std::shared_ptr<Engine>& shared_engine() const { return engine_; }

 private:
  struct Slot {
    std::unique_ptr<T> object;
  };

  const std::shared_ptr<Engine> engine_;
  std::unique_ptr<Slot> slot_;
};

}  // namespace witan::library
