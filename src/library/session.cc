#include "witan/session.h"

#include <algorithm>
#include <future>
#include <stop_token>
#include <utility>

#include <fmt/format.h>

#include "library/boot_clock.h"
#include "library/session_state.h"
#include "witan/holding.h"

namespace witan {
namespace library {
namespace {

// A call that waits in a queue. All fields are used on the loop only.
struct Attempt {
  std::promise<Result<client::Place>> promise;
  client::Ticket ticket = 0;
  bool ended = false;

  void end(Result<client::Place> result) {
    if (!std::exchange(ended, true)) promise.set_value(std::move(result));
  }
};

Error wait_ended(const std::string& name) {
  return {Code::Timeout, fmt::format("the wait for {} ended before this program was the first in the queue", name)};
}

}  // namespace

ReportingSession::ReportingSession(client::Api& api, Duration ttl, LeaseStops& stops, CurrentLease current)
    : stops_(stops), current_(std::move(current)), session_(api, client::SessionOptions{.ttl = ttl}) {
  session_.listen({.on_lost = [this](client::LeaseId) { on_lost(); },
                   .on_granted = [this](client::LeaseId lease) { on_deadline(lease); },
                   .on_renewed = [this](client::LeaseId lease) { on_deadline(lease); }});
}

void ReportingSession::on_deadline(client::LeaseId lease) {
  stops_.set_deadline(lease, session_.deadline());
  *current_ = lease;
}

SessionState::SessionState(const std::shared_ptr<Engine>& engine, Duration ttl)
    : session_(engine, [ttl, &stops = engine->stops(), lease = lease_](client::Api& api) {
        return std::make_unique<ReportingSession>(api, ttl, stops, lease);
      }) {}

void SessionState::run(Function<void(client::Session&)> task) {
  session_.run([task = std::move(task)](ReportingSession& session) mutable { task(session.session()); });
}

Result<client::Place> SessionState::enter(const std::string& name, std::string value, const Wait& wait) {
  if (auto refused = engine().refusal()) return *std::move(refused);
  if (wait.stop().stop_requested()) return wait_ended(name);
  const Instant limit = wait.limit() == Wait::kForever ? Instant::never() : boot_now() + wait.limit();
  const auto attempt = std::make_shared<Attempt>();
  auto place = attempt->promise.get_future();
  run([attempt, name, value = std::move(value), limit](client::Session& session) mutable {
    attempt->ticket = session.queue().enter(std::move(name), std::move(value), limit,
                                            [attempt](auto result) { attempt->end(std::move(result)); });
  });
  // The cancellation is posted after the attempt, so the ticket is already set.
  const std::stop_callback stopped(wait.stop(), [this, attempt, &name] {
    run([attempt, error = wait_ended(name)](client::Session& session) {
      if (!attempt->ended) session.queue().leave(attempt->ticket);
      attempt->end(error);
    });
  });
  return place.get();
}

}  // namespace library

Session::Session(const Client& client, std::chrono::nanoseconds ttl)
    : state_(std::make_shared<library::SessionState>(client.engine_, ttl)) {}

std::chrono::nanoseconds Session::remaining() const {
  library::Engine& engine = state_->engine();
  return engine.forked() ? Duration::zero() : engine.stops().remaining(state_->lease());
}

}  // namespace witan
