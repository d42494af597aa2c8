#include "simulation/verify/progress.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::verify {
namespace {

struct TimeSpan {
  Instant from;
  Instant to;

  Duration length() const { return to - from; }
};

TimeSpan longest_gap(const ClientProgress& client, Instant begin, Instant end) {
  TimeSpan longest{begin, begin};
  Instant last = begin;
  const auto close_gap = [&](Instant at) {
    if (at - last > longest.length()) longest = {last, at};
    last = at;
  };
  for (const NumberAt& write : client.acknowledged) {
    if (write.at > begin && write.at < end) close_gap(write.at);
  }
  close_gap(end);
  return longest;
}

// The longest time from the acknowledgement of a number until the follower has seen that number or a higher one.
TimeSpan longest_staleness(const ClientProgress& client, Instant end) {
  TimeSpan longest{end, end};
  auto sighting = client.seen.begin();
  for (const NumberAt& write : client.acknowledged) {
    // The acknowledged numbers rise, so a sighting that was too low for one write is too low for all later writes.
    while (sighting != client.seen.end() && sighting->number < write.number) ++sighting;
    const TimeSpan stale{write.at, sighting == client.seen.end() ? end : std::min(end, sighting->at)};
    if (stale.length() > longest.length()) longest = stale;
  }
  return longest;
}

std::string describe_excess(TimeSpan span, Duration limit) {
  return fmt::format("for {} ms from {} on; the limit is {} ms", span.length() / milliseconds(1), describe(span.from),
                     limit / milliseconds(1));
}

}  // namespace

Duration longest_pause(const ClientProgress& client, Instant begin, Instant end) {
  return longest_gap(client, begin, end).length();
}

std::vector<Violation> check_progress(const ProgressHistory& history) {
  Findings findings;
  for (const ClientProgress& client : history.clients) {
    if (const TimeSpan gap = longest_gap(client, history.begin, history.end); gap.length() > client.pause_limit) {
      findings.add("pause",
                   fmt::format("{} could not write {}", client.name, describe_excess(gap, client.pause_limit)));
    }
    if (client.session_lost && *client.session_lost <= history.end) {
      findings.add("session", fmt::format("{} lost its session at {}", client.name, describe(*client.session_lost)));
    }
    if (const TimeSpan stale = longest_staleness(client, history.end); stale.length() > client.stale_limit) {
      findings.add("stale", fmt::format("the follower of {} lacked a write {}", client.name,
                                        describe_excess(stale, client.stale_limit)));
    }
  }
  size_t late = 0;
  for (const Instant at : history.elections) {
    if (at <= history.settled_by || at > history.end || ++late != history.late_elections + 1) continue;
    findings.add("settles", fmt::format("a member became leader at {}, although the leader must have settled by {}",
                                        describe(at), describe(history.settled_by)));
  }
  return findings.take();
}

}  // namespace witan::verify
