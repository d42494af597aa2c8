#include "witan/election.h"

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/election.h"
#include "client/library/holding_state.h"
#include "client/library/session_state.h"
#include "client/library/synchronization/waiting.h"
#include "client/library/term_pace.h"
#include "client/library/watch_state.h"
#include "foundation/env/timer.h"

namespace witan {
namespace library {
namespace {

// Passes the leaders of an election to the user. Lives on the loop.
class LeaderSubscription final : public Subscription {
 public:
  LeaderSubscription(client::Api& api, const std::string& name, Engine& engine, Cancelled cancelled,
                     SharedCallback<Leader> on_change)
      : engine_(engine), cancelled_(std::move(cancelled)), on_change_(std::move(on_change)),
        observer_(
            api, name, [this](std::optional<client::Leader> leader) { report(std::move(leader)); },
            [this](Error error) { deliver(std::move(error)); }) {}

 private:
  void report(std::optional<client::Leader> leader) {
    if (!leader) return deliver(Error{Code::NotFound, "the election has no leader now"});
    deliver(Leader{std::move(leader->value), leader->token});
  }
  void deliver(Result<Leader> leader) {
    engine_.call_back([cancelled = cancelled_, on_change = on_change_, leader = std::move(leader)]() mutable {
      if (!*cancelled) run_callback(*on_change, std::move(leader));
    });
  }

  Engine& engine_;
  const Cancelled cancelled_;
  const SharedCallback<Leader> on_change_;
  client::Observer observer_;
};

// Reports a function of Election::run() that hangs after a stop. Lives on the loop, until the function returns.
class LeadWatchdog {
 public:
  LeadWatchdog(client::Api& api, std::string name) : api_(api), name_(std::move(name)), timer_(api.loop()) {}

  void on_stop() {
    timer_.start(kHangsAfter, [this] {
      api_.troubles().report(
          {Code::Timeout, fmt::format("the leader's function of {} still runs {} s after the stop, and keeps the "
                                      "leadership unless released: let the function return at its stop",
                                      name_, kHangsAfter.count())});
    });
  }

 private:
  static constexpr seconds kHangsAfter{5};  // as for the handler of a task

  client::Api& api_;
  const std::string name_;
  env::Timer timer_;
};

}  // namespace
}  // namespace library

Result<> Leadership::proclaim(std::string value) const {
  library::Engine& engine = state_->session->engine();
  if (state_->remaining() == Duration::zero())
    return Error{Code::Refused, "the leadership of " + state_->place.key + " is lost"};
  return engine.wait<void>([state = state_, value = std::move(value), timeout = engine.timeout()](
                               client::Api&, library::Done<void> done) mutable {
    library::SessionState& session = *state->session;
    session.run([state = std::move(state), value = std::move(value), timeout,
                 done = std::move(done)](client::Session& held) mutable {
      client::Election(held, state->place.key).proclaim(state->place, std::move(value), timeout, std::move(done));
    });
  });
}

Election::Election(const Session& session, std::string name) : session_(session.state_), name_(std::move(name)) {}

Result<Leadership> Election::campaign(std::string value, const Wait& wait) const {
  client::Place place = TRY(session_->enter(name_, std::move(value), wait));
  const Revision token = client::Election::token(place);
  return Leadership(library::HoldingState::make(session_, std::move(place), token));
}

void Election::campaign(std::string value, const Wait& wait, Callback<Leadership> done) const {
  library::Awaitable<client::Place> place = library::first_place_wait(name_, std::move(value));
  library::await(session_, wait, library::to_holding<Leadership>(session_, std::move(place), client::Election::token),
                 std::move(done));
}

Result<> Election::run(std::string value, std::stop_token stop, const Callable<void(Leadership&)>& lead) const {
  library::TermPace pace;
  for (client::Life life = client::Life::Starting; pace.await_turn(stop); life = client::Life::Running) {
    Result<client::Place> place = library::await(*session_, stop, library::first_place_wait(name_, value, life));
    if (!place && stop.stop_requested()) break;
    if (!place) return std::move(place).error();
    Leadership leadership(library::HoldingState::make(session_, *place, client::Election::token(*place)));
    library::OnLoop<library::LeadWatchdog> watchdog(session_->shared_engine(), [name = name_](client::Api& api) {
      return std::make_unique<library::LeadWatchdog>(api, name);
    });
    const std::stop_callback stopped(stop, [&watchdog, held = leadership.state_] {
      if (!watchdog.engine().forked()) watchdog.run([](library::LeadWatchdog& own) { own.on_stop(); });
      held->stop.request_stop();
    });
    pace.time([&] { lead(leadership); });
  }
  return {};
}

Watch Election::observe(Callback<Leader> on_change) const {
  const auto cancelled = std::make_shared<std::atomic<bool>>(false);
  const std::shared_ptr<library::Engine>& engine = session_->shared_engine();
  if (engine->refuse(on_change)) return {};
  return Watch(std::make_shared<library::WatchState>(
      engine, cancelled,
      [name = name_, &engine = *engine, cancelled,
       on_change = engine->adopt(std::move(on_change))](client::Api& api) mutable {
        return std::make_unique<library::LeaderSubscription>(api, name, engine, cancelled, std::move(on_change));
      }));
}

}  // namespace witan
