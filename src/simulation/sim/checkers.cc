// Runs the checkers on the recorded history of a world.
#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/world.h"
#include "simulation/verify/wing_gong.h"
#include "simulation/verify/znode_watch.h"

namespace witan::sim {
namespace {

// A limit, because the search is exponential in the worst case.
constexpr size_t kRegisterCalls = 150;

bool touches_register(const verify::Call& call) {
  if (const auto* put = std::get_if<verify::Put>(&call.operation)) return put->key == kRegister;
  if (const auto* erase = std::get_if<verify::Delete>(&call.operation)) return erase->begin == kRegister;
  if (const auto* range = std::get_if<verify::Range>(&call.operation)) return range->begin == kRegister;
  const auto& txn = std::get<verify::Txn>(call.operation);
  return !txn.when.empty() && txn.when.front().key == kRegister;
}

verify::RegisterCall register_call(const verify::Call& call) {
  verify::RegisterCall out{.action = {}, .invoked = call.invoked, .returned = call.returned, .outcome = call.outcome};
  if (const auto* put = std::get_if<verify::Put>(&call.operation)) {
    out.action = verify::RegisterWrite{put->value};
  } else if (std::holds_alternative<verify::Delete>(call.operation)) {
    out.action = verify::RegisterDelete{};
  } else if (std::holds_alternative<verify::Range>(call.operation)) {
    verify::RegisterRead read;
    const auto* reply = std::get_if<verify::RangeReply>(&call.reply.answer);
    if (reply != nullptr && !reply->kvs.empty()) read.value = reply->kvs.front().version.value;
    out.action = std::move(read);
  } else {
    const auto& txn = std::get<verify::Txn>(call.operation);
    verify::RegisterCompareAndSet swap;
    if (txn.when.front().target == verify::Compare::Target::Value) swap.expected = txn.when.front().text;
    swap.desired = std::get<verify::Put>(txn.then.front()).value;
    const auto* reply = std::get_if<verify::TxnReply>(&call.reply.answer);
    swap.swapped = reply != nullptr && reply->succeeded;
    out.action = std::move(swap);
  }
  return out;
}

// Returns the first kRegisterCalls calls, and the calls that overlap the last of them. The outcome of the latter counts
// as unknown.
std::vector<verify::RegisterCall> register_calls(const std::vector<verify::Call>& all) {
  std::vector<verify::RegisterCall> out;
  std::optional<Instant> cut;
  for (const verify::Call& call : all) {
    if (!touches_register(call) || (cut && call.invoked >= *cut)) continue;
    out.push_back(register_call(call));
    if (cut) out.back().outcome = verify::CallOutcome::Unknown;
    if (out.size() == kRegisterCalls) cut = call.returned;
  }
  return out;
}

std::vector<verify::Violation> check_observations(const History& history, const verify::Truth& truth) {
  verify::Findings findings;
  for (const auto& [stream, seen] : history.observations) {
    // The next leader may have written its key before the last proclamation of its predecessor.
    std::pair<int64_t, int64_t> last;
    for (const Observation& one : seen) {
      if (std::pair(one.create_revision, one.mod_revision) < last) {
        findings.add("observe", fmt::format("{} reported revision {} after {}", stream, one.mod_revision, last.second));
      }
      last = {one.create_revision, one.mod_revision};
      const bool exists = truth.has(one.mod_revision) &&
                          std::ranges::any_of(truth.changes(one.mod_revision), [&](const verify::Change& change) {
                            return change.after && change.after->value == one.value;
                          });
      if (!exists) {
        findings.add("observe", fmt::format("{} reported {} at revision {}, which did not write it", stream,
                                            verify::printable(one.value), one.mod_revision));
      }
    }
  }
  return findings.take();
}

// A client that was granted a lock must own the lock's key at that revision (Jepsen, etcd #11456).
std::vector<verify::Violation> check_grants(const History& history, const verify::Truth& truth) {
  verify::Findings findings;
  for (const Grant& grant : history.grants) {
    if (!truth.has(grant.revision) || truth.at(grant.key, grant.revision)) continue;
    findings.add("granted", fmt::format("{} was granted at revision {}, where it does not exist",
                                        verify::printable(grant.key), grant.revision));
  }
  return findings.take();
}

// Reads a counter when all increments have ended. A key without a number counts as lost.
verify::CounterRead last_read(const verify::Truth& truth, const std::string& key, Instant now) {
  verify::CounterRead read{.value = 0, .invoked = now, .returned = now};
  if (const auto version = truth.at(key, truth.revision())) {
    const std::string& text = version->value;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), read.value);
    if (error != std::errc() || end != text.data() + text.size()) read.value = -1;
  }
  return read;
}

}  // namespace

std::vector<verify::Violation> World::run_checkers() {
  std::vector<verify::Violation> out = observer_.take_violations();
  const auto add = [&](std::vector<verify::Violation> more) {
    for (verify::Violation& violation : more) out.push_back(std::move(violation));
  };
  const verify::Truth& truth = observer_.truth();
  std::vector<std::string> internal;
  for (const auto prefix : {kLockPrefix, kElectionPrefix, kZnodeRoot, kLibraryPrefix, kConsulRoot, kRegistryRoot,
                            kGuestPrefix, kFillerPrefix}) {
    internal.emplace_back(prefix);
  }
  add(verify::check_linearizability(truth, history_.calls,
                                    {.lease_ends = observer_.lease_end_revisions(),
                                     .unfinished_ends = observer_.unfinished_ends(),
                                     .internal_prefixes = std::move(internal)}));
  const verify::RegisterResult result = verify::check_register(register_calls(history_.calls));
  if (result.verdict == verify::Verdict::Undecided) count("undecided register histories");
  add(result.violations);
  for (const auto& [name, attachments] : history_.watches) {
    for (const verify::WatchAttachment& attachment : attachments) add(verify::check_watch(truth, attachment));
    add(verify::check_resumption(truth, attachments));
  }
  for (verify::LeaseHistory& lease : history_.leases) {
    const auto end = observer_.lease_ends().find(lease.id);
    if (end != observer_.lease_ends().end()) {
      lease.ended = end->second.when;
      lease.emptied = end->second.emptied;
    }
    lease.granted = observer_.leases_ever().contains(lease.id);
    add(verify::check_lease(lease, {.max_drift_per_mille = kMaxDrift,
                                    .grace = seconds(3) + 10 * plan_.settings.election,
                                    .end_of_faults = end_of_faults_,
                                    .end_of_world = scheduler_.now()}));
  }
  // The model of sessions has no rights, so it cannot explain a denied write.
  if (plan_.clients.guests == 0) add(check_sessions());
  for (const auto& [queue, holds] : history_.holds) add(verify::check_mutex(holds, history_.fenced_writes[queue]));
  add(check_library());
  if (history_.recipe != nullptr) {
    for (const auto& [lease, end] : observer_.lease_ends()) history_.recipe->lease_ends[lease] = end.when;
    add(history_.recipe->check(truth));
  }
  if (plan_.settings.consul) add(check_consul());
  add(check_observations(history_, truth));
  add(check_grants(history_, truth));
  add(check_members());
  add(check_stamps());
  add(check_strangers());
  add(findings_.take());
  return out;
}

// Checks the guarantees of ZooKeeper sessions. Revisions that were made by ZooKeeper commands are checked here, and not
// as calls of etcd clients.
std::vector<verify::Violation> World::check_sessions() {
  const verify::Znodes nodes(observer_.truth());
  std::vector<verify::Violation> out = verify::check_session_log(nodes, observer_.session_log());
  const auto add = [&](std::vector<verify::Violation> more) {
    for (verify::Violation& violation : more) out.push_back(std::move(violation));
  };
  for (const verify::SessionHistory& session : history_.sessions) {
    add(verify::check_session(nodes, observer_.session_log(), session,
                              {.max_drift_per_mille = kMaxDrift,
                               .grace = seconds(4) + 10 * plan_.settings.election,
                               .end_of_faults = end_of_faults_,
                               .end_of_world = scheduler_.now()}));
    add(verify::check_znode_watches(nodes, session));
  }
  return out;
}

// Checks the guarantees of the client library.
std::vector<verify::Violation> World::check_library() {
  const verify::Truth& truth = observer_.truth();
  std::map<int64_t, Instant> ended;
  for (const auto& [lease, end] : observer_.lease_ends()) ended.emplace(lease, end.when);
  std::vector<verify::Violation> out = verify::check_local_deadlines(history_.counted_on, ended);
  const auto add = [&](std::vector<verify::Violation> more) {
    for (verify::Violation& violation : more) out.push_back(std::move(violation));
  };
  for (const auto& [name, queue] : history_.holdings) add(verify::check_holdings(truth, queue));
  for (const verify::Feed& feed : history_.feeds) add(verify::check_feed(truth, feed));
  for (const verify::CacheHistory& cache : history_.caches) add(verify::check_snapshots(truth, cache));
  for (const verify::GroupHistory& group : history_.groups) add(verify::check_group(truth, group));
  for (auto& [key, counter] : history_.counters) {
    counter.reads.push_back(last_read(truth, key, scheduler_.now()));
    add(verify::check_counter(counter));
  }
  return out;
}

std::vector<verify::Violation> World::check_consul() {
  // The network delays some packets even without faults, and an answer needs several packets in a row.
  const Duration late = plan_.network.late_per_mille > 0 ? plan_.network.late : Duration{0};
  return verify::check_consul(observer_.truth(), history_.consul,
                              {.max_drift_per_mille = kMaxDrift,
                               .election = plan_.settings.election,
                               .wake_up = seconds(1) + 10 * late,
                               .recovered = recovered_,
                               .progress = observer_.leader_progress()});
}

// Members check their own state and the state of each other. A reported difference is a bug, unless a fault damaged
// data.
std::vector<verify::Violation> World::check_members() {
  verify::Findings findings;
  for (const auto& [machine, member] : members_) {
    for (const Error& error : member->corruption_errors()) {
      findings.add("self-check", fmt::format("m{} stopped with a corruption error: {}", machine, error.message));
    }
  }
  for (const auto& [kind, n] : journal_.kinds()) {
    if (kind.contains("not the majority's")) findings.add("self-check", fmt::format("{} times: {}", n, kind));
  }
  return findings.take();
}

// A single wrong clock does not change the stamps of entries (core C4): a stamp is never further ahead than the clocks
// of two members were.
std::vector<verify::Violation> World::check_stamps() {
  constexpr int64_t kSlackMs = 10'000;  // because clocks also drift
  verify::Findings findings;
  if (plan_.members < 3) return {};
  std::vector<int64_t> ahead;
  for (const auto& [machine, member] : members_) ahead.push_back(member->clock().most_ahead_ms());
  std::ranges::sort(ahead, std::greater());
  if (observer_.stamps_ahead_ms() > ahead[1] + kSlackMs) {
    findings.add(
        "stamps",
        fmt::format("an entry's stamp is {} ms ahead of the real time, but at most one clock was that far ahead",
                    observer_.stamps_ahead_ms()));
  }
  return findings.take();
}

std::vector<verify::Violation> World::check_strangers() {
  verify::Findings findings;
  if (observer_.highest_term() >= Strangers::kHighestElectedTerm) {
    findings.add("strangers",
                 fmt::format("a member adopted term {}, which only a stranger claimed", observer_.highest_term()));
  }
  std::vector<verify::Violation> out = strangers_->take_violations();
  for (verify::Violation& violation : findings.take()) out.push_back(std::move(violation));
  return out;
}

void World::count_library() {
  count("library: leases", history_.counted_on.size());
  for (const auto& [name, queue] : history_.holdings) {
    count("library: locks and leaderships held", queue.holdings.size());
    for (const verify::Holding& holding : queue.holdings) count("library: fenced writes", holding.values.size());
    for (const auto& [observer, tokens] : queue.observers) count("library: leaders observed", tokens.size());
  }
  for (const auto& [key, counter] : history_.counters) count("library: increments", counter.increments.size());
  for (const verify::CacheHistory& cache : history_.caches) count("library: states of caches", cache.states.size());
  for (const verify::GroupHistory& group : history_.groups) count("library: views of groups", group.views.size());
  count("library: watches", history_.feeds.size());
  for (const verify::Feed& feed : history_.feeds) {
    for (const verify::FeedBatch& batch : feed.batches) count("library: events", batch.events.size());
  }
}

void World::count_consul() {
  for (const verify::ConsulQuery& query : history_.consul.queries) {
    count(query.answer_index == query.index ? "consul: queries that timed out" : "consul: queries with a new index");
    if (query.ranges.size() > 1 && !query.modified.empty()) count("consul: answers with instances");
  }
  for (const verify::ConsulWrite& write : history_.consul.writes) {
    const bool acquires = write.kind == verify::ConsulWrite::Kind::Acquire;
    count(fmt::format("consul: {} {}", acquires ? "acquires" : "other writes", verify::outcome_name(write.outcome)));
  }
  count("consul: sessions", history_.consul.sessions.size());
  for (const auto& [key, session] : history_.consul.sessions) count("consul: renewals", session.lease.renewals.size());
}

void World::count_everything() {
  count("calls", history_.calls.size());
  for (const verify::Call& call : history_.calls) {
    count(fmt::format("calls {}", verify::outcome_name(call.outcome)));
  }
  for (const auto& [name, attachments] : history_.watches) {
    count("watch attachments", attachments.size());
    for (const verify::WatchAttachment& attachment : attachments) {
      for (const verify::WatchMessage& message : attachment.messages) {
        count("watch messages");
        count("watch events", message.events.size());
        if (message.kind == verify::WatchMessage::Kind::Progress) count("progress notifications");
        if (message.compact_revision > 0) count("path: watch canceled by compaction");
      }
    }
  }
  for (const verify::LeaseHistory& lease : history_.leases) {
    count("leases");
    count("lease renewals", lease.renewals.size());
  }
  for (const auto& [id, end] : observer_.lease_ends()) count(end.expired ? "leases expired" : "leases revoked");
  count("path: an entry left keys of an ended lease", observer_.unfinished_ends().size());
  for (const verify::SessionHistory& session : history_.sessions) {
    count("sessions");
    for (const verify::SessionConnection& connection : session.connections) {
      count("session connections");
      count("session requests", connection.requests.size());
      if (connection.refused) count("path: session expired");
      for (const auto& received : connection.received) {
        count(std::holds_alternative<verify::ZnodeEvent>(received) ? "node events" : "session answers");
      }
    }
  }
  for (const auto& [queue, holds] : history_.holds) count("locks and leaderships held", holds.size());
  for (const auto& [queue, writes] : history_.fenced_writes) count("fenced writes", writes.size());
  for (const auto& [stream, seen] : history_.observations) count("observations", seen.size());
  if (history_.full_prefixes > 0) count("fault: quota of a prefix filled", history_.full_prefixes);
  if (history_.full_quotas > 0) count("fault: quota filled", history_.full_quotas);
  for (const auto& [revision, user] : observer_.writers()) {
    if (!user.empty()) count("path: writes of users");
  }
  if (!history_.counted_on.empty()) count_library();
  if (plan_.settings.consul) count_consul();
  if (history_.recipe != nullptr) {
    for (const auto& [what, number] : history_.recipe->counts) count(what, number);
  }
  count("revisions", static_cast<uint64_t>(observer_.truth().revision()));
  count("entries", observer_.ledger().highest().index);
  count("elections", observer_.elections());
  count("disks examined", observer_.examinations());
  count("path: snapshot installed", observer_.snapshots_installed());
  count("configurations committed", observer_.configurations());
  for (const auto& [machine, member] : members_) {
    count("member processes", member->starts());
    count("path: write torn", member->disk().torn_writes());
  }
  if (most_backlog_ > 0) count("path: bytes kept for a client that does not read", most_backlog_);
  for (const auto& [kind, n] : journal_.kinds()) count("log: " + kind, n);
}

}  // namespace witan::sim
