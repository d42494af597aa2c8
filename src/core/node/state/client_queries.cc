#include "core/node/state/client_queries.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/node/state/state_machine.h"

namespace witan::node {
namespace {

// Leases, keys or past changes that one turn examines.
constexpr size_t kRowsAtOnce = 4096;
// The memory of a listed lease or key with its encoding.
constexpr size_t kBytesOfListedRow = 96;
// A history that begins at most this many revisions ago is read without waiting for other long work.
constexpr int64_t kRecentRevisions = 64;

History read_history(const store::Store& store, raft::Term term, const HistoryRequest& request) {
  constexpr size_t kSliceBytes = size_t{4} << 20;
  constexpr size_t kRangesThatCost = 8;  // ranges that take as long as one change
  const size_t max_changes = std::max<size_t>(1, 2 * kRowsAtOnce / (1 + request.ranges.size() / kRangesThatCost));
  History history;
  history.revision = store.revision();
  history.term = term.value;
  auto slice = store.history(request.from, request.ranges, max_changes, kSliceBytes);
  if (!slice) {
    history.was_compacted = true;
    history.compacted = store.compacted();
    return history;
  }
  history.batches = std::move(slice->batches);
  history.through = slice->through;
  if (history.batches.size() > request.max_batches) {
    history.batches.resize(request.max_batches);
    history.through = history.batches.back()->revision;
  }
  history.caught_up = history.through >= slice->current;
  return history;
}

// Appends the next sessions after `after` to `list`, with their keys. Returns true at the end.
bool add_sessions(const store::Store& store, std::optional<store::LeaseId>& after,
                  std::vector<StateStats::Session>& list) {
  for (size_t rows = 0; rows < kRowsAtOnce;) {
    const std::vector<store::LeaseInfo> some = store.leases(after, 64);
    if (some.empty()) return true;
    for (const store::LeaseInfo& lease : some) {
      rows += 1 + lease.keys;
      if (lease.kind != store::LeaseKind::ZooKeeper) continue;
      list.push_back({.id = lease.id, .timeout_ms = lease.ttl_ms, .keys = store.lease_keys(lease.id)});
    }
    after = some.back().id;
  }
  return false;
}

StateStats count_state(const store::Store& store, const raft::Configuration& configuration, MemberId self) {
  const store::Usage usage = store.usage();
  StateStats out;
  out.znodes = store.znode_count();
  out.data_bytes = usage.data_bytes;
  out.memory_bytes = usage.memory_bytes;
  out.sessions = usage.sessions;
  out.session_keys = usage.session_keys;
  out.longest_lock_ttl_ms = store.longest_lock_ttl_ms();
  for (const raft::Member& member : configuration.members) {
    ++(configuration.is_learner(member.id) ? out.learners : out.voters);
  }
  out.members = out.voters + out.learners;
  out.votes = configuration.is_voter(self);
  return out;
}

}  // namespace

template <class Value, class Given>
void ClientQueries::answer(ClientId client, Reply<Value> done, Given value) {
  state_.subscribers().deliver(
      client, Task([done = std::move(done), value = Value(std::move(value))]() mutable { done(std::move(value)); }));
}

// Returns a function that passes its argument to answer().
template <class Value>
Function<void(Value)> ClientQueries::answering(ClientId client, Reply<Value> done) {
  return [this, client, done = std::move(done)](Value value) mutable {
    answer(client, std::move(done), std::move(value));
  };
}

// Calls `then` with `done` when the state contains all writes that were acknowledged before.
template <class Value, class Then>
void ClientQueries::when_current(ClientId client, Reply<Answer<Value>> done, Then then) {
  state_.reads().confirm(
      [this, client, done = std::move(done), then = std::move(then)](Answer<raft::Index> ready) mutable {
        if (!ready) return answer(client, std::move(done), std::unexpected(std::move(ready.error())));
        then(std::move(done));
      });
}

// Like when_current(), but first reserves `bytes`, which stay reserved until just before `done` runs.
template <class Value, class Then>
void ClientQueries::when_reserved(ClientId client, const Asker& asker, size_t bytes, Reply<Answer<Value>> done,
                                  Then then) {
  if (bytes <= env::MemoryBudget::kSmall) return when_current(client, std::move(done), std::move(then));
  auto start = [this, client, done = std::move(done), then = std::move(then)](Result<env::Reservation> memory) mutable {
    if (!memory) return answer(client, std::move(done), std::unexpected(refusal_of_wait(memory.error())));
    Reply<Answer<Value>> reply = [kept = std::move(*memory), done = std::move(done)](Answer<Value> value) mutable {
      kept.reset();  // the API counts the encoded answer
      done(std::move(value));
    };
    when_current(client, std::move(reply), std::move(then));
  };
  state_.long_work().reservations().add(asker.sender().name, {bytes, nullptr, std::move(start)});
}

// ---- Changes ------------------------------------------------------------------------------------

void ClientQueries::attach(ClientId client) {
  state_.subscribers().attach(client, Attached{state_.store().revision(), state_.view(), state_.store().access()});
}

void ClientQueries::wake_for(ClientId client, std::vector<store::KeyRange> ranges) {
  state_.subscribers().wake_for(client, std::move(ranges));
}

void ClientQueries::wake_also_for(ClientId client, store::KeyRange range) {
  state_.subscribers().wake_also_for(client, std::move(range));
}

void ClientQueries::history(ClientId client, const Asker& asker, HistoryRequest request, Reply<Answer<History>> done) {
  if (!asker.may_read(state_.store(), request.ranges, request.from)) {
    return answer(client, std::move(done), std::unexpected(permission_denied()));
  }
  const bool waits = state_.store().revision().value - request.from.value > kRecentRevisions;
  state_.long_work().answer<History>(
      client,
      [this, request = std::move(request)] {
        return std::optional(read_history(state_.store(), state_.raft_status().term, request));
      },
      std::move(done), waits);
}

void ClientQueries::read_past(ClientId client, const Asker& asker, PastReader reader,
                              Reply<Answer<store::Revision>> done) {
  constexpr size_t kCollectedBytes = size_t{1} << 20;
  when_reserved(client, asker, kCollectedBytes, std::move(done),
                [this, client, asker, reader = std::move(reader)](auto waiting) mutable {
                  const auto reply = state_.subscribers().reply_to(client, std::move(waiting));
                  auto step = [this, asker, reply, reader = std::move(reader)]() mutable {
                    asker.read_past(state_.store(), state_.stamp_lead(), reader);
                    reply(state_.store().revision());
                    return true;
                  };
                  state_.long_work().add(
                      std::move(step), [reply] { reply(std::unexpected(state_replaced())); }, asker.sender().name);
                });
}

void ClientQueries::read_log(ClientId client, const Asker& asker, LogRange range, Reply<Answer<LogPage>> done) {
  when_reserved(client, asker, LogReader::kPageBytes, std::move(done), [this, client, asker, range](auto reply) {
    if (!asker.may_back_up(state_.store()))
      return answer(client, std::move(reply), std::unexpected(permission_denied()));
    state_.log_reader().read(state_.store(), range, answering(client, std::move(reply)));
  });
}

void ClientQueries::sync(ClientId client, Reply<Answer<store::Revision>> done) {
  when_current(client, std::move(done), [this, client, arrival = state_.arrival()](auto reply) {
    state_.times().read_ended(arrival, Instant::never(), {});
    answer(client, std::move(reply), state_.store().revision());
  });
}

// ---- Leases -------------------------------------------------------------------------------------

void ClientQueries::renew_sessions(ClientId client, std::vector<store::LeaseId> ids,
                                   Reply<Answer<std::vector<store::LeaseId>>> done) {
  // A revoked session is reported as ended, so that its connection closes and no ping is answered (core L6b).
  const auto is_revoked = [this](store::LeaseId id) { return state_.store().is_revoked_session(id); };
  std::vector<store::LeaseId> revoked;
  std::ranges::copy_if(ids, std::back_inserter(revoked), is_revoked);
  if (!revoked.empty()) std::erase_if(ids, is_revoked);
  std::vector<LeaseName> names;
  names.reserve(ids.size());
  for (const store::LeaseId lease : ids) names.push_back({lease, store::LeaseKind::ZooKeeper});
  state_.leases().renew(std::move(names), [this, client, ids = std::move(ids), ended = std::move(revoked),
                                           done = std::move(done)](Answer<std::vector<int64_t>> ttls) mutable {
    if (!ttls) return answer(client, std::move(done), std::unexpected(std::move(ttls.error())));
    for (size_t i = 0; i < ids.size(); ++i) {
      if ((*ttls)[i] == 0) ended.push_back(ids[i]);
    }
    answer(client, std::move(done), std::move(ended));
  });
}

void ClientQueries::renew_lease(ClientId client, const Asker& asker, store::LeaseId lease, store::LeaseKind kind,
                                Reply<Answer<LeaseRenewal>> done) {
  if (asker.tried() != nullptr) state_.trial().try_lease(*asker.tried(), auth::Verb::Write, lease);
  if (!asker.may_renew(state_.store(), lease)) {
    return answer(client, std::move(done), std::unexpected(permission_denied()));
  }
  state_.leases().renew(LeaseName{lease, kind}, answering(client, std::move(done)));
}

// The answer ends before the first lease that the asker may not renew, so its length tells the API of the denial.
void ClientQueries::renew_leases(ClientId client, const Asker& asker, const std::vector<store::LeaseId>& ids,
                                 Reply<Answer<std::vector<int64_t>>> done) {
  std::vector<LeaseName> names;
  names.reserve(ids.size());
  for (const store::LeaseId lease : ids) {
    if (asker.tried() != nullptr) state_.trial().try_lease(*asker.tried(), auth::Verb::Write, lease);
    if (!asker.may_renew(state_.store(), lease)) break;
    names.push_back({lease, store::LeaseKind::Etcd});
  }
  state_.leases().renew(std::move(names), answering(client, std::move(done)));
}

void ClientQueries::lease_holders(ClientId client, const std::vector<store::LeaseId>& ids,
                                  Reply<std::vector<HeldLease>> done) {
  std::vector<HeldLease> found;
  for (const store::LeaseId id : ids) {
    if (const auto lease = state_.store().lease(id)) found.push_back({id, lease->kind, lease->owner, lease->holder});
  }
  answer(client, std::move(done), std::move(found));
}

// The leader returns the time. The keys come from a linearizable read on this member.
void ClientQueries::lease_time(ClientId client, const Asker& asker, store::LeaseId lease, bool with_keys,
                               Reply<Answer<LeaseTime>> done) {
  auto on_time = [this, client, asker, lease, with_keys, done = std::move(done)](Answer<LeaseTime> time) mutable {
    // A ZooKeeper session is not found as a lease, but a mirror needs its timeout.
    if (time && !time->found) {
      const std::optional<store::LeaseInfo> session = state_.store().lease(lease);
      if (session && session->kind == store::LeaseKind::ZooKeeper) time->granted_ms = session->ttl_ms;
    }
    if (!time || !time->found || !with_keys) return answer(client, std::move(done), std::move(time));
    const size_t bytes = state_.store().lease(lease).value_or(store::LeaseInfo()).keys * kBytesOfListedRow;
    when_reserved(client, asker, bytes, std::move(done),
                  [this, client, asker, lease, time = std::move(*time)](auto reply) mutable {
                    if (may_list(asker, lease)) return add_lease_keys(client, lease, std::move(time), std::move(reply));
                    answer(client, std::move(reply), std::unexpected(permission_denied()));
                  });
  };
  state_.leases().time(LeaseName{lease, store::LeaseKind::Etcd}, std::move(on_time));
}

void ClientQueries::add_lease_keys(ClientId client, store::LeaseId lease, LeaseTime time,
                                   Reply<Answer<LeaseTime>> done) {
  state_.long_work().answer<LeaseTime>(
      client,
      [reader = state_.store().start_lease_keys(lease), time = std::move(time)]() mutable -> std::optional<LeaseTime> {
        if (!reader.step(kRowsAtOnce)) return std::nullopt;
        time.keys = reader.finish();
        return std::move(time);
      },
      std::move(done));
}

bool ClientQueries::may_list(const Asker& asker, store::LeaseId lease) {
  if (asker.tried() != nullptr) state_.trial().try_lease(*asker.tried(), auth::Verb::Read, lease);
  return asker.may_list(state_.store(), lease);
}

// Lists the leases in slices, and then judges them in slices.
void ClientQueries::leases(ClientId client, const Asker& asker, store::LeaseKind kind,
                           Reply<Answer<std::vector<store::LeaseId>>> done) {
  const size_t bytes = state_.store().usage().leases * kBytesOfListedRow;
  when_reserved(client, asker, bytes, std::move(done), [this, client, asker, kind](auto waiting) {
    const auto reply = state_.subscribers().reply_to(client, std::move(waiting));
    auto step = [this, asker, reply, reader = state_.store().start_leases(kind), ids = std::vector<store::LeaseId>(),
                 judged = size_t{0}]() mutable {
      if (ids.empty()) {
        if (!reader.step(kRowsAtOnce)) return false;
        ids = reader.finish();
      }
      for (size_t rows = 0; judged < ids.size(); ++judged) {
        if (rows >= kRowsAtOnce) return false;
        if (!may_list(asker, ids[judged])) {
          reply(std::unexpected(permission_denied()));
          return true;
        }
        rows += 1 + state_.store().lease(ids[judged]).value_or(store::LeaseInfo()).keys;
      }
      reply(std::move(ids));
      return true;
    };
    state_.long_work().add(std::move(step), [reply] { reply(std::unexpected(state_replaced())); });
  });
}

// ---- Members ------------------------------------------------------------------------------------

void ClientQueries::members(ClientId client, Consistency consistency, Reply<Answer<std::vector<MemberInfo>>> done) {
  if (consistency == Consistency::Local)
    return answer(client, std::move(done), list_members(state_.members().newest()));
  when_current(client, std::move(done), [this, client](auto reply) {
    answer(client, std::move(reply), list_members(state_.members().certain()));
  });
}

void ClientQueries::settled_members(ClientId client, Reply<Answer<std::vector<MemberInfo>>> done) {
  answer(client, std::move(done), list_members(state_.members().settled()));
}

void ClientQueries::change_members(ClientId client, MemberChange change, Reply<ChangeResult> done) {
  auto reply = [this, client, done = std::move(done)](Result<ChangeResult> result) mutable {
    if (result) return answer(client, std::move(done), std::move(*result));
    const bool untouched = result.error().code == Code::NotLeader;
    answer(client, std::move(done), std::unexpected(untouched ? MemberFailure::NoLeader : MemberFailure::Timeout));
  };
  state_.consensus().post(&ConsensusPort::change_members, std::move(change), std::move(reply));
}

void ClientQueries::move_leader(ClientId client, MemberId to, Reply<Result<>> done) {
  state_.consensus().post(&ConsensusPort::transfer_leadership, to, answering(client, std::move(done)));
}

// ---- Maintenance --------------------------------------------------------------------------------

void ClientQueries::status(ClientId client, Reply<Status> done) { answer(client, std::move(done), state_.status()); }

void ClientQueries::quotas(ClientId client, Reply<std::vector<store::PrefixQuota>> done) {
  answer(client, std::move(done), state_.store().quotas());
}

void ClientQueries::list_sessions(ClientId client, Reply<Answer<std::vector<StateStats::Session>>> done) {
  using Sessions = std::vector<StateStats::Session>;
  state_.long_work().answer<Sessions>(
      client,
      [this, after = std::optional<store::LeaseId>(), list = Sessions()]() mutable -> std::optional<Sessions> {
        if (!add_sessions(state_.store(), after, list)) return std::nullopt;
        return std::move(list);
      },
      std::move(done));
}

void ClientQueries::state_stats(ClientId client, Reply<StateStats> done) {
  StateStats stats = count_state(state_.store(), state_.members().newest(), state_.members().self());
  if (!state_.raft_status().ready_to_serve) return answer(client, std::move(done), std::move(stats));
  auto reply = [this, client, done = std::move(done),
                stats = std::move(stats)](std::optional<StateStats::Leader> leader) mutable {
    stats.leader = leader;
    answer(client, std::move(done), std::move(stats));
  };
  state_.consensus().post(&ConsensusPort::leader_stats, std::move(reply));
}

void ClientQueries::clocks(ClientId client, Reply<ClockReport> done) {
  state_.consensus().post(&ConsensusPort::clocks, answering(client, std::move(done)));
}

void ClientQueries::hash_kv(ClientId client, store::Revision revision, Reply<std::expected<KvHash, HashFailure>> done) {
  auto reader = state_.store().start_hash(revision);
  if (!reader) {
    const bool compacted = reader.error().reason == store::Reason::RevisionCompacted;
    return answer(client, std::move(done), std::unexpected(compacted ? HashFailure::Compacted : HashFailure::Future));
  }
  const auto reply = state_.subscribers().reply_to(client, std::move(done));
  state_.long_work().add(
      [this, reply, reader = std::move(*reader)]() mutable {
        constexpr size_t kSlice = 2048;
        if (!reader.step(kSlice)) return false;
        const store::HashKv hash = reader.result();
        reply(KvHash{.hash = hash.hash,
                     .hash_revision = hash.hashed,
                     .compacted = hash.compacted,
                     .revision = state_.store().revision(),
                     .term = state_.raft_status().term.value});
        return true;
      },
      [reply] { reply(std::unexpected(HashFailure::Compacted)); });
}

void ClientQueries::open_snapshot(ClientId client, const Asker& asker, Reply<Answer<OpenedSnapshot>> done) {
  if (!asker.may_back_up(state_.store())) return answer(client, std::move(done), std::unexpected(permission_denied()));
  state_.client_snapshots().open(state_.store(), client, std::move(done));
}

void ClientQueries::read_snapshot(ClientId client, uint64_t id, size_t max_bytes, Reply<Answer<Blob>> done) {
  state_.client_snapshots().read(client, id, max_bytes, std::move(done));
}

void ClientQueries::close_snapshot(ClientId /*client*/, uint64_t id) { state_.client_snapshots().close(id); }

// ---- The trial of access control ----------------------------------------------------------------

void ClientQueries::try_command(ClientId /*client*/, const auth::TriedCaller& caller, const Blob& command) {
  state_.trial().try_command(caller, command);
}

void ClientQueries::try_session(ClientId /*client*/, const auth::TriedCaller& caller, store::LeaseId session) {
  state_.trial().try_session(caller, session);
}

void ClientQueries::note_missing(ClientId /*client*/, const auth::TriedCaller& caller,
                                 const auth::MissingRight& missing) {
  state_.trial().note(caller, {missing});
}

void ClientQueries::trial_report(ClientId client, bool clear, Reply<auth::TrialReport> done) {
  state_.trial().collect(state_.consensus(), state_.members(), clear, answering(client, std::move(done)));
}

}  // namespace witan::node
