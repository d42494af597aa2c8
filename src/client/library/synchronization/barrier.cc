#include "witan/barrier.h"

#include <utility>

#include "client/connection/synchronization/barrier_wait.h"
#include "client/connection/synchronization/rules.h"
#include "client/library/access.h"
#include "client/library/synchronization/waiting.h"

namespace witan {
namespace library {

// Has access to the constructor of Round.
struct RoundMaker {
  static Awaitable<Round> wait(const std::shared_ptr<SessionState>& session, const std::string& name, size_t count) {
    return to_holding<Round>(
        session, ruled_place_wait(name, client::double_barrier_rule(name, count)), ruled_token,
        [name, count](std::shared_ptr<HoldingState> state) { return Round(std::move(state), name, count); });
  }
};

namespace {

CancelWait own_barrier_wait(std::unique_ptr<client::BarrierWait> wait) {
  return [wait = std::move(wait)]() mutable { wait.reset(); };
}

Awaitable<Holding> closing_wait(const std::shared_ptr<SessionState>& session, const std::string& name) {
  return to_holding<Holding>(session, ruled_place_wait(name, client::barrier_rule(name)));
}

Awaitable<void> opening_wait(const std::string& name) {
  auto begin = [name](client::Session& session, Instant limit, Done<void> done) {
    if (name.empty()) {
      done(empty_name());
      return CancelWait();
    }
    return own_barrier_wait(std::make_unique<client::BarrierWait>(session, name, limit, std::move(done)));
  };
  return {name, std::move(begin)};
}

Awaitable<void> round_end_wait(const std::shared_ptr<HoldingState>& state, const std::string& name, size_t count) {
  auto begin = [state, name, count](client::Session& session, Instant limit, Done<void> done) {
    client::RoundPlace round{.place = state->place, .count = count, .lost = holding_lost(state->place)};
    if (state->released()) {
      done(std::move(round.lost));
      return CancelWait();
    }
    auto release = [state, done = std::move(done)](Result<> result) mutable {
      const bool again = !result && (result.error().code == Code::Timeout || result.error().code == Code::Exhausted);
      if (!again) state->release();
      done(std::move(result));
    };
    return own_barrier_wait(
        std::make_unique<client::BarrierWait>(session, name, std::move(round), limit, std::move(release)));
  };
  return {name, std::move(begin)};
}

}  // namespace
}  // namespace library

Barrier::Barrier(const Session& session, std::string name)
    : session_(library::Access::state(session)), name_(std::move(name)) {}

Result<Holding> Barrier::close(const Wait& wait) const {
  return library::await(*session_, wait, library::closing_wait(session_, name_));
}

void Barrier::close(const Wait& wait, Callback<Holding> done) const {
  library::await(session_, wait, library::closing_wait(session_, name_), std::move(done));
}

Result<> Barrier::wait(const Wait& wait) const { return library::await(*session_, wait, library::opening_wait(name_)); }

void Barrier::wait(const Wait& wait, Callback<void> done) const {
  library::await(session_, wait, library::opening_wait(name_), std::move(done));
}

Round::Round(std::shared_ptr<library::HoldingState> state, std::string name, size_t count)
    : Holding(std::move(state)), name_(std::move(name)), count_(count) {}

Result<> Round::leave(const Wait& wait) {
  return library::await(*state_->session, wait, library::round_end_wait(state_, name_, count_));
}

void Round::leave(const Wait& wait, Callback<void> done) {
  library::await(state_->session, wait, library::round_end_wait(state_, name_, count_), std::move(done));
}

DoubleBarrier::DoubleBarrier(const Session& session, std::string name, size_t count)
    : session_(library::Access::state(session)), name_(std::move(name)), count_(count) {}

Result<Round> DoubleBarrier::enter(const Wait& wait) const {
  return library::await(*session_, wait, library::RoundMaker::wait(session_, name_, count_));
}

void DoubleBarrier::enter(const Wait& wait, Callback<Round> done) const {
  library::await(session_, wait, library::RoundMaker::wait(session_, name_, count_), std::move(done));
}

}  // namespace witan
