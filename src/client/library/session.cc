#include "witan/session.h"

#include <memory>
#include <string>
#include <utility>

#include "client/library/session_state.h"
#include "client/library/synchronization/waiting.h"

namespace witan {
namespace library {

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
    : ttl_(Wait(ttl).limit()), session_(engine, [ttl, &stops = engine->stops(), lease = lease_](client::Api& api) {
        return std::make_unique<ReportingSession>(api, ttl, stops, lease);
      }) {}

void SessionState::run(Function<void(client::Session&)> task) {
  session_.run([task = std::move(task)](ReportingSession& session) mutable { task(session.session()); });
}

Result<client::Place> SessionState::enter(const std::string& name, std::string value, const Wait& wait) {
  return await(*this, wait, first_place_wait(name, std::move(value)));
}

}  // namespace library

Session::Session(const Client& client, std::chrono::nanoseconds ttl)
    : state_(std::make_shared<library::SessionState>(client.engine_, ttl)) {}

std::chrono::nanoseconds Session::remaining() const {
  library::Engine& engine = state_->engine();
  return engine.forked() ? Duration::zero() : engine.stops().remaining(state_->lease());
}

}  // namespace witan
