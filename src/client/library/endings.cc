// The calls by which a program learns that a session, a release or a callback has ended.
#include <atomic>
#include <future>
#include <memory>
#include <utility>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "client/library/session_state.h"
#include "client/library/watch_state.h"
#include "witan/exit.h"
#include "witan/session.h"

namespace witan {
namespace library {
namespace {

// Earlier releases have begun when the call runs, because the loop runs its tasks in order.
Call<void> await_releases_call(Duration timeout) {
  return [limit = Wait(timeout).limit()](client::Api& api, Done<void> done) {
    api.releases().await(limit, std::move(done));
  };
}

// Runs on the loop.
std::unique_ptr<Subscription> subscribe_to_losses(const std::shared_ptr<SessionState>& state, Task on_loss) {
  client::Session& session = state->on_loop();
  const auto id = session.listen({.on_lost = [&session, on_loss = std::move(on_loss)](client::LeaseId) mutable {
    if (!session.closed()) on_loss();
  }});
  return std::make_unique<ForeignSubscription>([weak = std::weak_ptr(state), id] {
    if (const auto alive = weak.lock()) alive->on_loop().unlisten(id);
  });
}

}  // namespace
}  // namespace library

Result<> await_releases(const Client& client, std::chrono::nanoseconds timeout) {
  return library::Access::engine(client)->wait(library::await_releases_call(timeout));
}

void await_releases(const Client& client, std::chrono::nanoseconds timeout, Callback<void> done) {
  library::Access::engine(client)->begin(library::await_releases_call(timeout), std::move(done));
}

// The mark passes the loop first, where the destructors of handles drop their callbacks.
Result<> await_callbacks(const Client& client, std::chrono::nanoseconds timeout) {
  library::Engine& engine = *library::Access::engine(client);
  if (engine.forked()) return engine.refusal().value_or(Error());
  if (engine.is_in_callback()) return fail(Code::Refused, "await_callbacks() cannot be called in a callback");
  const auto passed = std::make_shared<std::promise<void>>();
  const std::future<void> end = passed->get_future();
  auto mark = [&engine, passed] { engine.call_back([passed] { passed->set_value(); }); };
  engine.refusal() ? mark() : engine.post([mark](client::Api&) { mark(); });
  if (end.wait_for(Wait(timeout).limit()) == std::future_status::ready) return {};
  return fail(Code::Timeout, "a callback of the client is still running");
}

Watch Session::watch_losses(Callable<void()> on_loss) const {
  library::Engine& engine = state_->engine();
  if (engine.refusal()) return {};
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  auto deliver = [&engine, cancelled, callback = engine.adopt(std::move(on_loss))] {
    engine.call_back([cancelled, callback] {
      if (!*cancelled) library::run_callback(*callback);
    });
  };
  auto subscribe = [state = state_, deliver = std::move(deliver)](client::Api&) {
    return library::subscribe_to_losses(state, deliver);
  };
  return library::Access::watch(
      std::make_shared<library::WatchState>(state_->shared_engine(), cancelled, std::move(subscribe)));
}

void Session::close() const {
  if (!state_->engine().forked()) state_->run([](client::Session& session) { session.close(); });
}

}  // namespace witan
