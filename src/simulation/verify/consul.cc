#include "simulation/verify/consul.h"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

namespace witan::verify {
namespace {

constexpr Duration kSessionSlack = seconds(2);
constexpr Duration kLeaderlessGap = milliseconds(250);

class ConsulChecker {
 public:
  ConsulChecker(const Truth& truth, const ConsulHistory& history, const ConsulRules& rules)
      : truth_(truth), history_(history), rules_(rules) {}

  std::vector<Violation> run() {
    for (const ConsulQuery& query : history_.queries) check_query(query);
    for (const ConsulWrite& write : history_.writes) by_value_[write.value] = &write;
    for (int64_t revision = 2; revision <= truth_.revision(); ++revision) {
      for (const Change& change : truth_.changes(revision)) replay(change, truth_.when(revision));
    }
    for (const ConsulWrite& write : history_.writes) check_answer(write);
    for (const auto& [key, session] : history_.sessions) check_lifetime(key, session);
    return findings_.take();
  }

 private:
  // ---- Queries

  void check_query(const ConsulQuery& query) {
    if (query.answer_index < query.index) return report("index", "the answer has a lower index", query);
    if (!truth_.has(query.answer_index) || truth_.when(query.answer_index) > query.returned) {
      return report("query-data", "the index is no committed revision", query);
    }
    if (query.modified != data_at(query, query.answer_index)) {
      if (query.answer_index == query.index) return report("wake-up", "the data changed, but not the index", query);
      return report("query-data", "the data differs from the revision in the index", query);
    }
    if (const Instant missed = change_after(query, query.answer_index); !query.stale && missed < query.sent) {
      return report("query-stale", "the answer lacks the change of " + describe(missed), query);
    }
    if (query.sent < rules_.recovered) return;
    const Instant changed = change_after(query, query.index);
    if (std::max(changed, query.sent) < query.returned - rules_.wake_up) {
      report("wake-up", "the query still waited long after the change of " + describe(changed), query);
    }
  }

  std::map<std::string, int64_t> data_at(const ConsulQuery& query, int64_t revision) const {
    std::map<std::string, int64_t> data;
    for (const auto& [begin, end] : query.ranges) {
      for (const KeyVersion& one : truth_.range(begin, end, revision)) data[one.key] = one.version.mod_revision;
    }
    return data;
  }

  // Returns the time of the first change of the query's keys above `revision`, or never.
  Instant change_after(const ConsulQuery& query, int64_t revision) const {
    Instant first = Instant::never();
    for (const auto& [begin, end] : query.ranges) {
      if (const int64_t next = truth_.next_change(begin, end, revision)) first = std::min(first, truth_.when(next));
    }
    return first;
  }

  void report(std::string rule, std::string what, const ConsulQuery& query) {
    std::vector<std::string> window = {fmt::format("{} [{}, {}] => index {}", query.target, describe(query.sent),
                                                   describe(query.returned), query.answer_index)};
    for (const auto& [key, modified] : query.modified) window.push_back(fmt::format("{} of {}", key, modified));
    findings_.add(std::move(rule), std::move(what), std::move(window));
  }

  // ---- Writes and locks

  void replay(const Change& change, Instant when) {
    if (!change.after && history_.sessions.contains(change.key)) ended_[change.key] = when;
    // A broken lock gets a new ModifyIndex and keeps its value.
    if (!change.after || (change.before && change.before->value == change.after->value)) return;
    const auto found = by_value_.find(change.after->value);
    if (found == by_value_.end() || found->second->key != change.key) return;
    const ConsulWrite& write = *found->second;
    if (!applied_.emplace(write.value, when).second) report("write-answer", "the write is applied twice", write);
    if (write.kind == ConsulWrite::Kind::Acquire) check_acquire(write, when);
    if (write.kind == ConsulWrite::Kind::Release && std::exchange(holders_[write.key], "") != write.session) {
      report("holder", "a session releases a lock that it does not hold", write);
    }
  }

  void check_acquire(const ConsulWrite& write, Instant when) {
    const std::string former = std::exchange(holders_[write.key], write.session);
    if (ended_.contains(write.session)) return report("holder", "an ended session acquires the lock", write);
    if (former.empty() || former == write.session) return;
    const auto end = ended_.find(former);
    if (end == ended_.end()) return report("holder", former + " still holds the lock", write);
    const Duration shortest = history_.sessions.at(former).lock_delay / 1000 * (1000 - rules_.max_drift_per_mille);
    if (when >= end->second + shortest) return;
    report("lock-delay", fmt::format("acquired at {}, before {}", describe(when), describe(end->second + shortest)),
           write);
  }

  void check_answer(const ConsulWrite& write) {
    const auto applied = applied_.find(write.value);
    if (write.outcome == CallOutcome::Ok && (applied == applied_.end() || applied->second > write.returned)) {
      report("write-answer", "the answer is true, but the write is not applied", write);
    } else if (write.outcome == CallOutcome::Failed && applied != applied_.end()) {
      report("write-answer", "the answer is false, but the write is applied", write);
    }
  }

  void report(std::string rule, std::string what, const ConsulWrite& write) {
    findings_.add(std::move(rule), std::move(what),
                  {fmt::format("{} = {} {} => {} at {}", write.key, printable(write.value), write.session,
                               outcome_name(write.outcome), describe(write.returned))});
  }

  // ---- Sessions

  void check_lifetime(const std::string& key, const ConsulSession& session) {
    LeaseHistory lease = session.lease;
    if (const auto end = ended_.find(key); end != ended_.end()) lease.ended = end->second;
    for (Violation& one : check_lease(lease, {.max_drift_per_mille = rules_.max_drift_per_mille})) {
      findings_.add(std::move(one.rule), key + ": " + one.what, std::move(one.window));
    }
    Instant renewed = session.created;
    for (const Renewal& renewal : lease.renewals) {
      // A fault may delay a renewal that the client has given up.
      if (!renewal.acknowledged) renewed = std::max(renewed, rules_.recovered);
      if (!renewal.acknowledged || renewal.ttl > Duration{0}) renewed = std::max(renewed, renewal.returned);
    }
    const Instant ended = lease.ended.value_or(Instant::never());
    const Duration work = leaders_work(renewed, ended);
    if (work <= lease.ttl / (1000 - rules_.max_drift_per_mille) * 1000 + kSessionSlack) return;
    findings_.add("session-late",
                  fmt::format("{} should last {} ms, but leaders kept the session for {} ms", key,
                              lease.ttl / milliseconds(1), work / milliseconds(1)),
                  {"renewed until " + describe(renewed), "ended at " + describe(ended)});
  }

  // Returns the time that leaders worked between the instants, without the allowance of each new leader.
  Duration leaders_work(Instant from, Instant to) const {
    Duration earlier{0};  // of all terms but the last
    Duration work{0};
    for (size_t i = 1; i < rules_.progress.size(); ++i) {
      const LeaderProgress& before = rules_.progress[i - 1];
      const LeaderProgress& now = rules_.progress[i];
      if (now.when <= from || before.when >= to) continue;
      if (now.term != before.term) {
        earlier += std::max(work, Duration{0});
        work = -(rules_.election + seconds(1));
      } else if (now.when - before.when <= kLeaderlessGap || before.when >= rules_.recovered) {
        work += std::min(now.when, to) - std::max(before.when, from);
      }
    }
    return earlier + std::max(work, Duration{0});
  }

  const Truth& truth_;
  const ConsulHistory& history_;
  const ConsulRules& rules_;
  std::map<std::string, const ConsulWrite*> by_value_;
  std::map<std::string, Instant> applied_;      // by value
  std::map<std::string, Instant> ended_;        // by session
  std::map<std::string, std::string> holders_;  // key -> the last session that acquired and did not release the lock
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_consul(const Truth& truth, const ConsulHistory& history, const ConsulRules& rules) {
  return ConsulChecker(truth, history, rules).run();
}

}  // namespace witan::verify
