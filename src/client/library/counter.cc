#include "witan/counter.h"

#include <memory>
#include <utility>

#include "client/connection/counter.h"
#include "client/library/engine.h"
#include "client/library/session_state.h"

namespace witan {
namespace library {

class CounterState {
 public:
  CounterState(std::shared_ptr<SessionState> session, std::string key)
      : session_(std::move(session)),
        counter_(session_->shared_engine(), [session = session_, key = std::move(key)](client::Api&) mutable {
          return std::make_unique<client::Counter>(session->on_loop(), std::move(key), session->engine().timeout());
        }) {}

  Engine& engine() const { return counter_.engine(); }
  // Called on the loop.
  client::Counter& on_loop() const { return counter_.object(); }

 private:
  const std::shared_ptr<SessionState> session_;  // lives longer than the counter
  OnLoop<client::Counter> counter_;
};

namespace {

// Holds the counter until the call completes, because the counter's destructor would cancel the increment.
Done<int64_t> keep(std::shared_ptr<CounterState> state, Done<int64_t> done) {
  return [state = std::move(state), done = std::move(done)](Result<int64_t> value) mutable { done(std::move(value)); };
}

Call<int64_t> add_call(std::shared_ptr<CounterState> state, int64_t n) {
  return [state = std::move(state), n](client::Api&, Done<int64_t> done) {
    state->on_loop().add(n, keep(state, std::move(done)));
  };
}

Call<int64_t> value_call(std::shared_ptr<CounterState> state) {
  return [state = std::move(state)](client::Api&, Done<int64_t> done) {
    state->on_loop().value(keep(state, std::move(done)));
  };
}

}  // namespace
}  // namespace library

Counter::Counter(const Session& session, std::string key)
    : state_(std::make_shared<library::CounterState>(session.state_, std::move(key))) {}

Result<int64_t> Counter::add(int64_t n) const { return state_->engine().wait(library::add_call(state_, n)); }
void Counter::add(int64_t n, Callback<int64_t> done) const {
  state_->engine().begin(library::add_call(state_, n), std::move(done));
}

Result<int64_t> Counter::value() const { return state_->engine().wait(library::value_call(state_)); }
void Counter::value(Callback<int64_t> done) const {
  state_->engine().begin(library::value_call(state_), std::move(done));
}

}  // namespace witan
