#include "node/local_client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "node/asker.h"
#include "node/consensus.h"
#include "node/state_machine.h"

namespace witan::node {
namespace {

const NotApplied kNoRight{Refusal::Denied, "permission denied"};

template <class Callback, class Failure>
void deny(env::Loop& loop, Callback done, Failure failure) {
  loop.post(
      [done = std::move(done), failure = std::move(failure)]() mutable { done(std::unexpected(std::move(failure))); });
}

}  // namespace

LocalClient::LocalClient(ClientId id, env::Loop& loop, env::Loop& state_loop, StateMachine& state, uint64_t cluster_id,
                         MemberId member_id, size_t max_request_bytes)
    : id_(id), loop_(loop), state_loop_(state_loop), state_(state), cluster_id_(cluster_id), member_id_(member_id),
      max_request_bytes_(max_request_bytes) {}

LocalClient::~LocalClient() { *self_ = nullptr; }

ClientAddress LocalClient::address() { return {.id = id_, .self = self_, .loop = &loop_, .backlog = backlog_}; }

void LocalClient::submit(Submission submission) {
  outgoing_.push_back(std::move(submission));
  send_later_.schedule();
}

void LocalClient::send() {
  std::vector<Submission> batch = std::exchange(outgoing_, {});
  outgoing_.reserve(batch.size());
  state_loop_.post(
      [&state = state_, id = id_, batch = std::move(batch)]() mutable { state.submit(id, std::move(batch)); });
}

void LocalClient::receive(std::vector<Delivery> deliveries) {
  const auto end_run = [this] {
    if (run_.empty()) return;
    revision_ = run_.back()->revision;
    if (listener_ != nullptr) listener_->on_changes(run_);
    run_.clear();
  };
  for (Delivery& delivery : deliveries) {
    if (auto* news = std::get_if<News>(&delivery)) {
      backlog_->bytes.fetch_sub(news->bytes, std::memory_order_relaxed);
      run_.push_back(std::move(news->batch));
      continue;
    }
    end_run();
    if (auto* reply = std::get_if<ProposalReply>(&delivery)) {
      reply->done(std::move(reply->outcome));
    } else if (auto* read = std::get_if<ReadReply>(&delivery)) {
      read->done(std::move(read->answer));
    } else if (auto* task = std::get_if<Task>(&delivery)) {
      (*task)();
    } else if (auto* gap = std::get_if<Gap>(&delivery)) {
      revision_ = std::max(revision_, gap->to);
      if (listener_ != nullptr) listener_->on_gap(gap->from, gap->to);
    } else if (auto* view = std::get_if<View>(&delivery)) {
      view_ = *view;
      if (listener_ != nullptr) listener_->on_view(view_);
    } else if (auto* attached = std::get_if<Attached>(&delivery)) {
      revision_ = attached->revision;
      view_ = attached->view;
      if (attached->access != nullptr) set_access(std::move(attached->access));
      if (listener_ != nullptr) listener_->on_view(view_);
    } else if (auto* access = std::get_if<auth::TablesPtr>(&delivery)) {
      set_access(std::move(*access));
    } else if (const auto* news = std::get_if<SessionNews>(&delivery)) {
      if (listener_ != nullptr) listener_->on_session(*news);
    } else if (listener_ != nullptr) {
      listener_->on_stop();
    }
  }
  end_run();
}

void LocalClient::set_access(auth::TablesPtr tables) {
  judge_ = auth::Judge(std::move(tables));
  if (listener_ != nullptr) listener_->on_access();
}

bool LocalClient::may_write(const Caller& caller, auth::Resource resource) const {
  return judge_.standing(auth::subject_of(caller.principals), loop_.wall()).rights->allows(resource, auth::Verb::Write);
}

void LocalClient::listen(ChangeListener& listener) {
  listener_ = &listener;
  submit(StateMachineTask([id = id_](StateMachine& state) { state.attach(id); }));
}

void LocalClient::propose(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  Blob command = encode_for(caller, body);
  if (command.size() > max_request_bytes_) {
    return loop_.post([done = std::move(done)]() mutable {
      done(NotApplied{Refusal::TooLarge, "the command is larger than the request limit"});
    });
  }
  const bool at_once =
      std::holds_alternative<store::SessionOpen>(body) || std::holds_alternative<store::SessionAttach>(body);
  submit(ProposalRequest{.command = std::move(command), .done = std::move(done), .at_once = at_once});
}

namespace {

std::unique_ptr<LongRead> unless_empty(LongRead options) {
  return options.wanted || options.placed ? std::make_unique<LongRead>(std::move(options)) : nullptr;
}

}  // namespace

void LocalClient::read(const Caller& caller, const store::Body& body, Consistency consistency, LongRead options,
                       Function<void(Answer<Done>)> done) {
  submit(ReadRequest{.command = encode_for(caller, body),
                     .consistency = consistency,
                     .done = std::move(done),
                     .options = unless_empty(std::move(options))});
}

ProposalTicket LocalClient::propose_as(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  Blob command = encode_for(caller, body);
  if (command.size() > max_request_bytes_) {
    // Refused in order with the other proposals of the session, which may already be on their way.
    submit(ProposalRequest{.command = {},
                           .done = std::move(done),
                           .session = caller.session,
                           .generation = caller.generation,
                           .ticket = 0,
                           .too_large = true});
    return 0;
  }
  submit(ProposalRequest{std::move(command), std::move(done), caller.session, caller.generation, ++last_ticket_});
  return last_ticket_;
}

void LocalClient::read_as(const Caller& caller, const store::Body& body, ProposalTicket after, LongRead options,
                          Function<void(Answer<Done>)> done) {
  submit(ReadRequest{.command = encode_for(caller, body),
                     .consistency = Consistency::Local,
                     .done = std::move(done),
                     .after = after,
                     .options = unless_empty(std::move(options))});
}

// Sends the result of a request from the state's loop to `done` on the client's loop, in order with other deliveries.
template <class Callback, class Value>
static void answer(StateMachine& state, ClientId id, Callback done, Value value) {
  state.subscribers().deliver(
      id, Task([done = std::move(done), value = std::move(value)]() mutable { done(std::move(value)); }));
}

namespace {

// Leases, keys or past changes that one turn examines.
constexpr size_t kRowsAtOnce = 4096;
// A history that begins at most this many revisions ago is read without waiting for other long work.
constexpr int64_t kRecentRevisions = 64;

History read_history(StateMachine& state, const HistoryRequest& request) {
  constexpr size_t kSliceBytes = size_t{4} << 20;
  constexpr size_t kRangesThatCost = 8;  // ranges that take as long as one change
  const size_t max_changes = std::max<size_t>(1, 2 * kRowsAtOnce / (1 + request.ranges.size() / kRangesThatCost));
  History history;
  history.revision = state.store().revision();
  history.term = state.raft_status().term.value;
  auto slice = state.store().history(request.from, request.ranges, max_changes, kSliceBytes);
  if (!slice) {
    history.was_compacted = true;
    history.compacted = state.store().compacted();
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

}  // namespace

void LocalClient::history(const Caller& caller, HistoryRequest request, Function<void(Answer<History>)> done) {
  submit(StateMachineTask([id = id_, asker = Asker(caller, loop_.wall()), request = std::move(request),
                           done = std::move(done)](StateMachine& state) mutable {
    if (!asker.may_read(state.store(), request.ranges, request.from)) {
      return answer(state, id, std::move(done), Answer<History>(std::unexpected(kNoRight)));
    }
    const bool waits = state.store().revision().value - request.from.value > kRecentRevisions;
    state.long_work().answer<History>(
        id, [&state, request = std::move(request)] { return std::optional(read_history(state, request)); },
        std::move(done), waits);
  }));
}

void LocalClient::sync(Function<void(Answer<store::Revision>)> done) {
  submit(StateMachineTask([id = id_, done = std::move(done)](StateMachine& state) mutable {
    state.reads().confirm([&state, id, done = std::move(done)](Answer<raft::Index> ready) mutable {
      using Synced = Answer<store::Revision>;
      answer(state, id, std::move(done),
             ready ? Synced(state.store().revision()) : Synced(std::unexpected(std::move(ready.error()))));
    });
  }));
}

void LocalClient::renew_sessions(std::vector<store::LeaseId> ids,
                                 Function<void(Answer<std::vector<store::LeaseId>>)> done) {
  submit(StateMachineTask([id = id_, ids = std::move(ids), done = std::move(done)](StateMachine& state) mutable {
    std::vector<LeaseName> names;
    names.reserve(ids.size());
    for (const store::LeaseId lease : ids) names.push_back({lease, store::LeaseKind::ZooKeeper});
    state.leases().renew(std::move(names), [&state, id, ids = std::move(ids),
                                            done = std::move(done)](Answer<std::vector<int64_t>> ttls) mutable {
      using Ended = Answer<std::vector<store::LeaseId>>;
      if (!ttls) return answer(state, id, std::move(done), Ended(std::unexpected(std::move(ttls.error()))));
      std::vector<store::LeaseId> ended;
      for (size_t i = 0; i < ids.size(); ++i) {
        if ((*ttls)[i] == 0) ended.push_back(ids[i]);
      }
      answer(state, id, std::move(done), Ended(std::move(ended)));
    });
  }));
}

void LocalClient::renew_lease(const Caller& caller, store::LeaseId lease, store::LeaseKind kind,
                              Function<void(Answer<LeaseRenewal>)> done) {
  const LeaseName name{lease, kind};
  submit(StateMachineTask(
      [id = id_, asker = Asker(caller, loop_.wall()), name, done = std::move(done)](StateMachine& state) mutable {
        if (!asker.may_renew(state.store(), name.id)) {
          return answer(state, id, std::move(done), Answer<LeaseRenewal>(std::unexpected(kNoRight)));
        }
        state.leases().renew(name, [&state, id, done = std::move(done)](Answer<LeaseRenewal> renewal) mutable {
          answer(state, id, std::move(done), std::move(renewal));
        });
      }));
}

void LocalClient::lease_time(const Caller& caller, store::LeaseId lease, bool with_keys,
                             Function<void(Answer<LeaseTime>)> done) {
  submit(StateMachineTask([id = id_, asker = Asker(caller, loop_.wall()), lease, with_keys,
                           done = std::move(done)](StateMachine& state) mutable {
    const LeaseName name{lease, store::LeaseKind::Etcd};
    state.leases().time(
        name, [&state, id, asker, lease, with_keys, done = std::move(done)](Answer<LeaseTime> time) mutable {
          if (!time || !time->found || !with_keys) return answer(state, id, std::move(done), std::move(time));
          // The leader returned the time. The keys come from a linearizable read on this member.
          state.reads().confirm([&state, id, asker, lease, time = std::move(*time),
                                 done = std::move(done)](Answer<raft::Index> ready) mutable {
            if (!ready) return answer(state, id, std::move(done), Answer<LeaseTime>(std::unexpected(ready.error())));
            if (!asker.may_list(state.store(), lease)) {
              return answer(state, id, std::move(done), Answer<LeaseTime>(std::unexpected(kNoRight)));
            }
            state.long_work().answer<LeaseTime>(
                id,
                [reader = state.store().start_lease_keys(lease),
                 time = std::move(time)]() mutable -> std::optional<LeaseTime> {
                  if (!reader.step(kRowsAtOnce)) return std::nullopt;
                  time.keys = reader.finish();
                  return std::move(time);
                },
                std::move(done));
          });
        });
  }));
}

void LocalClient::leases(store::LeaseKind kind, Function<void(Answer<std::vector<store::LeaseId>>)> done) {
  submit(StateMachineTask([id = id_, kind, done = std::move(done)](StateMachine& state) mutable {
    state.reads().confirm([&state, id, kind, done = std::move(done)](Answer<raft::Index> ready) mutable {
      using Ids = Answer<std::vector<store::LeaseId>>;
      if (!ready) return answer(state, id, std::move(done), Ids(std::unexpected(std::move(ready.error()))));
      state.long_work().answer<std::vector<store::LeaseId>>(
          id,
          [reader = state.store().start_leases(kind)]() mutable -> std::optional<std::vector<store::LeaseId>> {
            if (!reader.step(kRowsAtOnce)) return std::nullopt;
            return reader.finish();
          },
          std::move(done));
    });
  }));
}

void LocalClient::members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) {
  using Members = Answer<std::vector<MemberInfo>>;
  submit(StateMachineTask([id = id_, consistency, done = std::move(done)](StateMachine& state) mutable {
    if (consistency == Consistency::Local) {
      return answer(state, id, std::move(done), Members(list_members(state.configuration())));
    }
    state.reads().confirm([&state, id, done = std::move(done)](Answer<raft::Index> ready) mutable {
      if (!ready) return answer(state, id, std::move(done), Members(std::unexpected(std::move(ready.error()))));
      answer(state, id, std::move(done), Members(list_members(state.certain_members())));
    });
  }));
}

void LocalClient::settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) {
  submit(StateMachineTask([id = id_, done = std::move(done)](StateMachine& state) mutable {
    answer(state, id, std::move(done), Answer<std::vector<MemberInfo>>(list_members(state.settled_members())));
  }));
}

void LocalClient::change_members(const Caller& caller, MemberChange change, Function<void(ChangeResult)> done) {
  if (!may_write(caller, auth::Resource::Operator)) return deny(loop_, std::move(done), MemberFailure::Denied);
  submit(StateMachineTask([id = id_, change = std::move(change), done = std::move(done)](StateMachine& state) mutable {
    auto reply = [&state, id, done = std::move(done)](Result<ChangeResult> result) mutable {
      if (result) return answer(state, id, std::move(done), std::move(*result));
      const bool untouched = result.error().code == Code::NotLeader;
      answer(state, id, std::move(done),
             ChangeResult(std::unexpected(untouched ? MemberFailure::NoLeader : MemberFailure::Timeout)));
    };
    state.consensus().post(&Consensus::change_members, std::move(change), std::move(reply));
  }));
}

void LocalClient::move_leader(const Caller& caller, MemberId to, Function<void(Result<>)> done) {
  if (!may_write(caller, auth::Resource::Operator))
    return deny(loop_, std::move(done), Error{Code::Refused, kNoRight.message});
  submit(StateMachineTask([id = id_, to, done = std::move(done)](StateMachine& state) mutable {
    state.consensus().post(&Consensus::transfer_leadership, to,
                           [&state, id, done = std::move(done)](Result<> result) mutable {
                             answer(state, id, std::move(done), std::move(result));
                           });
  }));
}

void LocalClient::status(Function<void(Status)> done) {
  submit(StateMachineTask([id = id_, done = std::move(done)](StateMachine& state) mutable {
    answer(state, id, std::move(done), state.status());
  }));
}

namespace {

// Appends the next sessions after `after` to `list`, with their keys. Returns true at the end.
bool list_sessions(const store::Store& store, std::optional<store::LeaseId>& after,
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

}  // namespace

void LocalClient::state_stats(bool with_sessions, Function<void(StateStats)> done) {
  using Sessions = std::vector<StateStats::Session>;
  if (!with_sessions) return count_state({}, std::move(done));
  submit(StateMachineTask([this, id = id_, done = std::move(done)](StateMachine& state) mutable {
    state.long_work().answer<Sessions>(
        id,
        [&state, after = std::optional<store::LeaseId>(), list = Sessions()]() mutable -> std::optional<Sessions> {
          if (!list_sessions(state.store(), after, list)) return std::nullopt;
          return std::move(list);
        },
        [this, done = std::move(done)](Answer<Sessions> list) mutable {
          count_state(list ? std::move(*list) : Sessions(), std::move(done));
        });
  }));
}

void LocalClient::count_state(std::vector<StateStats::Session> sessions, Function<void(StateStats)> done) {
  submit(
      StateMachineTask([id = id_, sessions = std::move(sessions), done = std::move(done)](StateMachine& state) mutable {
        StateStats stats = state.state_stats();
        stats.list = std::move(sessions);
        if (!state.raft_status().ready_to_serve) return answer(state, id, std::move(done), std::move(stats));
        auto reply = [&state, id, done = std::move(done),
                      stats = std::move(stats)](std::optional<StateStats::Leader> leader) mutable {
          stats.leader = leader;
          answer(state, id, std::move(done), std::move(stats));
        };
        state.consensus().post(&Consensus::leader_stats, std::move(reply));
      }));
}

void LocalClient::clocks(Function<void(ClockReport)> done) {
  submit(StateMachineTask([id = id_, done = std::move(done)](StateMachine& state) mutable {
    state.consensus().post(&Consensus::clocks, [&state, id, done = std::move(done)](ClockReport report) mutable {
      answer(state, id, std::move(done), std::move(report));
    });
  }));
}

namespace {

void hash_in_slices(StateMachine& state, ClientId id, store::Revision revision,
                    Function<void(std::expected<KvHash, HashFailure>)> done) {
  auto reader = state.store().start_hash(revision);
  if (!reader) {
    const bool compacted = reader.error().reason == store::Reason::RevisionCompacted;
    using Hash = std::expected<KvHash, HashFailure>;
    return answer(state, id, std::move(done),
                  Hash(std::unexpected(compacted ? HashFailure::Compacted : HashFailure::Future)));
  }
  const auto reply = state.subscribers().reply_to(id, std::move(done));
  state.long_work().add(
      [&state, reply, reader = std::move(*reader)]() mutable {
        constexpr size_t kSlice = 2048;
        if (!reader.step(kSlice)) return false;
        const store::HashKv hash = reader.result();
        reply(KvHash{.hash = hash.hash,
                     .hash_revision = hash.hashed,
                     .compacted = hash.compacted,
                     .revision = state.store().revision(),
                     .term = state.raft_status().term.value});
        return true;
      },
      [reply] { reply(std::unexpected(HashFailure::Compacted)); });
}

}  // namespace

void LocalClient::hash_kv(const Caller& caller, store::Revision revision,
                          Function<void(std::expected<KvHash, HashFailure>)> done) {
  if (!may_write(caller, auth::Resource::Operator)) return deny(loop_, std::move(done), HashFailure::Denied);
  submit(StateMachineTask([id = id_, revision, done = std::move(done)](StateMachine& state) mutable {
    hash_in_slices(state, id, revision, std::move(done));
  }));
}

void LocalClient::snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) {
  auto opened = [self = self_, done = std::move(done)](Answer<OpenedSnapshot> snapshot) mutable {
    if (!snapshot) return done(std::unexpected(std::move(snapshot.error())));
    done(make_stream(std::move(self), *snapshot));
  };
  submit(StateMachineTask(
      [id = id_, asker = Asker(caller, loop_.wall()), opened = std::move(opened)](StateMachine& state) mutable {
        if (!asker.is_root(state.store())) {
          return answer(state, id, std::move(opened), Answer<OpenedSnapshot>(std::unexpected(kNoRight)));
        }
        state.client_snapshots().open(state.store(), id, std::move(opened));
      }));
}

}  // namespace witan::node
