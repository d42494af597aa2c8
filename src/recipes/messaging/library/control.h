// MessengerControl: the part of a messenger that uses the cluster: the view, the membership and the broadcasts.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "client/connection/session.h"
#include "client/library/engine.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"
#include "recipes/messaging/broadcaster.h"
#include "recipes/messaging/follower.h"
#include "recipes/messaging/library/calls.h"
#include "recipes/messaging/library/service.h"
#include "recipes/messaging/membership.h"
#include "witan/messenger.h"

namespace witan::library {

// Lives on the loop of the engine. The destructor leaves the group, and drops the callbacks.
class MessengerControl {
 public:
  // Set by the caller of start(), and cleared when the member leaves.
  using Started = std::shared_ptr<std::atomic<bool>>;

  // `session` must outlive this object.
  MessengerControl(client::Session& session, const std::string& group, const MessengerOptions& options,
                   std::shared_ptr<MessengerCalls> calls, Started started);
  ~MessengerControl() { stop_service(Order::ViewFirst); }

  // See Messenger. start() requires that the program is no member.
  void start(std::shared_ptr<MessengerService> service, const Wait& wait, Done<Peer> done);
  void leave(const Wait& wait, Done<void> done);
  messaging::Broadcaster& broadcaster() { return broadcaster_; }

 private:
  // A call that waits. Runs `on_limit` on the loop when its Wait ends; that task may destroy the Waiter.
  template <class T>
  struct Waiter {
    Waiter(env::Loop& loop, Done<T> the_done) : done(std::move(the_done)), timer(loop) {}
    void limit(env::Loop& loop, const Wait& wait, const std::function<void()>& on_limit);

    Done<T> done;
    env::Timer timer;
    Guard guard;
    std::optional<std::stop_callback<Task>> on_stop;
  };

  // Fails the calls that lack a view. Also ends the subscriptions and the start, unless the client waits.
  void on_view_refused(const Error& error);
  // Ends the start, unless the client waits.
  void on_start_refused(const Error& error);
  void end_start(Result<Peer> result);
  enum class Order : uint8_t { ViewFirst, PortFirst };
  void stop_service(Order order);
  void on_service_stopped();

  client::Session& session_;
  env::Loop& loop_;
  const std::string group_;
  messaging::Member self_;
  const std::shared_ptr<MessengerCalls> calls_;
  const Started started_;
  Rng rng_;
  messaging::Follower follower_;
  messaging::Broadcaster broadcaster_;
  std::shared_ptr<MessengerService> service_;          // null unless the program is a member or joins
  std::unique_ptr<messaging::Membership> membership_;  // likewise
  std::optional<Waiter<Peer>> starting_;
  std::string last_refusal_;  // since the call of start(); empty: none
  size_t stopping_ = 0;       // services that finish their calls
  std::list<Waiter<void>> leaving_;
  Guard guard_;
};

}  // namespace witan::library
