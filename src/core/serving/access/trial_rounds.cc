#include "core/serving/access/trial_rounds.h"

#include <utility>

#include "core/auth/trial.h"

namespace witan::api {
namespace {

constexpr Duration kPauseBetweenRounds = seconds(3);
static_assert(3 * kPauseBetweenRounds < auth::kShortestObservation, "a complete report covers a round on a busy loop");
constexpr size_t kConnectionsPerTurn = 32;

}  // namespace

TrialRounds::TrialRounds(env::Loop& loop, ListConnections list, Function<void(uint32_t)> try_out)
    : list_(std::move(list)), try_out_(std::move(try_out)), pause_(loop), turns_(loop) {}

void TrialRounds::set_running(bool running) {
  if (running == running_) return;
  running_ = running;
  if (running) return begin_round();
  pause_.cancel();
  turns_.cancel_all();
}

void TrialRounds::begin_round() {
  unvisited_ = list_();
  turns_.add([this] { return visit_slice(); });
}

bool TrialRounds::visit_slice() {
  for (size_t count = 0; count < kConnectionsPerTurn && !unvisited_.empty(); ++count) {
    try_out_(unvisited_.back());
    unvisited_.pop_back();
  }
  if (!unvisited_.empty()) return false;
  pause_.start(kPauseBetweenRounds, [this] { begin_round(); });
  return true;
}

}  // namespace witan::api
