#include "services/dns/recursor_order.h"

#include <cstddef>
#include <optional>
#include <vector>

namespace witan::dns {
namespace {

constexpr size_t kFailuresForSilence = 3;  // a resolver asks for A and AAAA together, so one slow name fails twice
// Under load, the silence must be noticed before the first timeout. With these numbers, Recursion::kMaxCalls suffices
// for 1,000 queries a second.
constexpr size_t kQueriesForSilence = 64;
constexpr Duration kTimeForSilence = milliseconds(200);
constexpr Duration kRecursorTestInterval = seconds(1);

}  // namespace

bool RecursorOrder::History::is_silent(Instant now) const {
  return failures >= kFailuresForSilence || (queries >= kQueriesForSilence && now >= first_query + kTimeForSilence);
}

std::vector<size_t> RecursorOrder::order(Instant now) const {
  std::vector<size_t> recursors;
  recursors.reserve(histories_.size());
  for (const bool silent : {false, true}) {
    for (size_t recursor = 0; recursor < histories_.size(); ++recursor) {
      if (histories_[recursor].is_silent(now) == silent) recursors.push_back(recursor);
    }
  }
  return recursors;
}

std::optional<size_t> RecursorOrder::due_for_test(Instant now) const {
  std::optional<size_t> due;
  for (size_t recursor = 0; recursor < histories_.size(); ++recursor) {
    const History& history = histories_[recursor];
    if (!history.is_silent(now) || now < history.last_query + kRecursorTestInterval) continue;
    if (!due || history.last_query < histories_[*due].last_query) due = recursor;
  }
  return due;
}

void RecursorOrder::on_asked(size_t recursor, Instant now) {
  History& history = histories_.at(recursor);
  if (history.queries == 0) history.first_query = now;
  history.last_query = now;
  ++history.queries;
}

}  // namespace witan::dns
