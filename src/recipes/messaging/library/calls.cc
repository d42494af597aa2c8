#include "recipes/messaging/library/calls.h"

#include <exception>

#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/watch_state.h"
#include "foundation/os/machine.h"

namespace witan::library {

Result<std::shared_ptr<MessengerCalls>> MessengerCalls::start(std::shared_ptr<Engine> engine,
                                                              messaging::Caller::Identity identity,
                                                              std::shared_ptr<os::TlsCredentials> credentials) {
  try {
    auto calls = std::make_shared<MessengerCalls>(std::move(engine), std::move(identity), std::move(credentials));
    calls->self_ = calls;
    calls->loop_.start(calls);
    return calls;
  } catch (const std::exception& error) {
    return fail(Code::Exhausted, fmt::format("the messenger has no file descriptors or threads ({}): raise the limits "
                                             "of the process, and create a new Messenger",
                                             error.what()));
  }
}

MessengerCalls::MessengerCalls(std::shared_ptr<Engine> engine, messaging::Caller::Identity identity,
                               std::shared_ptr<os::TlsCredentials> credentials)
    : engine_(std::move(engine)),
      loop_({.name = "witan-calls", .idle = [this] { return caller_.idle() && completions_.empty(); }}),
      credentials_(std::move(credentials)), tls_(group_network(loop_, credentials_)),
      caller_(loop_.loop(), tls_ == nullptr ? loop_ : *tls_, std::move(identity), Rng(os::random_seed()),
              [this](const std::string& published) {
                return group_network(loop_, load_member_credentials(published).value_or(nullptr));
              }),
      subscribers_(*engine_, caller_.directory()) {}

std::function<void(Task)> MessengerCalls::poster() {
  return [self = self_](Task task) {
    if (const auto calls = self.lock()) calls->loop_.post(std::move(task));
  };
}

void MessengerCalls::on_events(std::vector<messaging::Event> events) {
  loop_.post([this, events = std::move(events)] {
    caller_.apply(events);
    subscribers_.deliver(events, poster());
  });
}

void MessengerCalls::on_refused(Error error) {
  loop_.post([this, error = std::move(error)] { caller_.refuse(error); });
}

void MessengerCalls::end_subscriptions(Error error) {
  loop_.post([this, error = std::move(error)] { subscribers_.end(error); });
}

void MessengerCalls::end() {
  loop_.post([this] {
    caller_.cancel_all();
    flush_completions();
    subscribers_.end({Code::Unavailable, "the messenger was destroyed"});
    loop_.end();
  });
}

Watch MessengerCalls::subscribe(Callback<GroupEvent> on_event) {
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  loop_.post(
      [this, cancelled, callback = engine_->adopt(std::move(on_event))] { subscribers_.add(callback, cancelled); });
  Task on_end = [this, post = poster()] { post([this] { subscribers_.remove_cancelled(); }); };
  return Access::watch(
      std::make_shared<WatchState>(engine_, cancelled, [on_end = std::move(on_end)](client::Api&) mutable {
        return std::make_unique<ForeignSubscription>(std::move(on_end));
      }));
}

void MessengerCalls::cancel_on(const std::stop_token& stop, const std::shared_ptr<Cancellation>& cancellation) {
  cancellation->on_stop.emplace(stop, [this, weak = std::weak_ptr(cancellation)] {
    loop_.post([weak] {
      if (const auto running = weak.lock()) running->cancel();
    });
  });
}

void MessengerCalls::complete(Task callback) {
  if (completions_.empty()) loop_.loop().post([this] { flush_completions(); });
  completions_.push_back(std::move(callback));
}

void MessengerCalls::flush_completions() {
  if (completions_.empty()) return;
  engine_->call_back([self = self_.lock(), callbacks = std::exchange(completions_, {})]() mutable {
    for (Task& callback : callbacks) std::exchange(callback, nullptr)();
  });
}

}  // namespace witan::library
