#include "core/node/state/request_times.h"

#include <algorithm>
#include <array>
#include <variant>

#include <fmt/format.h>

#include "foundation/base/printable.h"

namespace witan::node {
namespace {

// A request ends after a few seconds, so it overlaps only the last spans.
constexpr size_t kKeptSpans = 128;
constexpr size_t kShownKeyBytes = 200;
// A slow disk delays all requests, and a line for each would slow the member down further.
constexpr Duration kBetweenLines = seconds(1);

std::string_view key_of_part(const store::Txn& txn);

template <class Part>
std::string_view key_of_part(const Part& part) {
  if constexpr (requires { std::string_view(part.key); }) {
    return part.key;
  } else if constexpr (requires { part.range.begin; }) {
    return part.range.begin;
  } else if constexpr (requires { part.path; }) {
    return part.path;
  } else if constexpr (std::is_same_v<Part, store::ZnodeReads>) {
    return part.reads.empty() ? std::string_view() : part.reads.front().path;
  } else if constexpr (std::is_same_v<Part, store::ZnodeTxn>) {
    if (part.operations.empty()) return {};
    return std::visit([](const auto& first) { return key_of_part(first); }, part.operations.front().what);
  } else {
    return {};
  }
}

std::string_view key_of_part(const store::Txn& txn) {
  if (txn.success.empty()) return txn.compares.empty() ? std::string_view() : txn.compares.front().range.begin;
  return std::visit([](const auto& first) { return key_of_part(first); }, txn.success.front().what);
}

std::string describe_request(std::string_view verb, const store::Body& body) {
  const std::string_view key = first_key_of(body);
  if (key.empty()) return fmt::format("{} without a key", verb);
  return fmt::format("{} of {}", verb, printable(key.substr(0, kShownKeyBytes)));
}

Duration overlap(const std::deque<std::pair<Instant, Instant>>& spans, Instant from, Instant to) {
  Duration sum{};
  for (const auto& [begun, ended] : spans) sum += std::max(std::min(ended, to) - std::max(begun, from), Duration(0));
  return sum;
}

}  // namespace

std::string_view first_key_of(const store::Body& body) {
  return std::visit([](const auto& part) { return key_of_part(part); }, body);
}

void RequestTimes::add_span(Spans& spans, Instant begun, Instant ended) {
  if (spans.size() == kKeptSpans) spans.pop_front();
  spans.emplace_back(begun, ended);
}

void RequestTimes::set_has_leader(bool has_leader) {
  const bool had_leader = leaderless_.back().second != Instant::never();
  if (has_leader && !had_leader) leaderless_.back().second = loop_.now();
  if (!has_leader && had_leader) add_span(leaderless_, loop_.now(), Instant::never());
}

void RequestTimes::on_committed(raft::Index last, raft::Index applied) {
  while (!commits_.empty() && commits_.front().first <= applied) commits_.pop_front();
  commits_.emplace_back(last, loop_.now());
}

void RequestTimes::write_applied(const Arrival& arrival, raft::Index index, const store::Body& body) {
  while (!commits_.empty() && commits_.front().first < index) commits_.pop_front();
  const Instant now = loop_.now();
  const Instant committed = commits_.empty() ? now : commits_.front().second;
  commit_times_.add(committed - arrival.received);
  if (is_slow(arrival, now)) record({arrival, committed, now, true}, describe_request("write", body));
}

void RequestTimes::write_failed(const Arrival& arrival) {
  const Instant now = loop_.now();
  if (is_slow(arrival, now)) record({arrival, now, now, true}, "write that has failed or has an unknown outcome");
}

void RequestTimes::read_ended(const Arrival& arrival, Instant begun, std::string_view command) {
  const Instant now = loop_.now();
  if (!is_slow(arrival, now)) return;
  const Result<store::Command> decoded = store::decode(command);
  record({arrival, std::min(begun, now), now, false},
         decoded ? describe_request("read", decoded->body) : "confirmation by the leader");
}

// The disk and the other members work at the same time. A slow write of the own log counts first, because the time of
// the other members is not known.
void RequestTimes::record(const Course& course, std::string what) {
  const Instant received = course.arrival.received;
  const Duration leader = overlap(leaderless_, received, course.agreed);
  const Duration rest = course.agreed - received - leader;
  const Duration disk = course.writes ? std::min(overlap(slow_writes_, received, course.agreed), rest) : Duration(0);
  using Phase = std::pair<std::string_view, Duration>;
  const std::array<Phase, 5> phases = {{{"queue", received - course.arrival.sent},
                                        {"election", leader},
                                        {"disk", disk},
                                        {"quorum", rest - disk},
                                        {course.writes ? "apply" : "scan", course.ended - course.agreed}}};
  const Phase& longest = *std::ranges::max_element(phases, {}, &Phase::second);
  if (slow_.size() == kKept) slow_.pop_front();
  slow_.push_back({loop_.wall(), std::move(what), course.ended - course.arrival.sent, longest.first, longest.second});
  ++slow_count_;
  if (course.ended < next_line_) return;
  next_line_ = course.ended + kBetweenLines;
  const uint64_t omitted = slow_count_ - std::exchange(logged_count_, slow_count_) - 1;
  logger_.warn("slow request: {} ms, {} ms of them in the phase {}{}: {}", slow_.back().took / milliseconds(1),
               longest.second / milliseconds(1), longest.first,
               omitted == 0 ? "" : fmt::format(" ({} more since the last line)", omitted), slow_.back().what);
}

void RequestTimes::measure(env::MetricPage& page) const {
  constexpr env::Metric kCommits{"witan_commit_duration_seconds", env::MetricKind::Histogram,
                                 "Time from a write of this member's clients until a quorum has it on disk."};
  constexpr env::Metric kSlowRequests{"witan_slow_requests_total", env::MetricKind::Counter,
                                      "Requests that took longer than the setting slow-request."};
  page.add(kCommits, commit_times_);
  page.add(kSlowRequests, static_cast<double>(slow_count_));
  page.activity.slow.assign(slow_.begin(), slow_.end());
}

}  // namespace witan::node
