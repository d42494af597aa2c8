#include "core/node/api/local_client.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "core/node/ports/asker.h"
#include "core/store/past.h"

namespace witan::node {
namespace {

void add_to_shape(const store::Txn& txn, WriteShape& shape) {
  for (const store::Compare& compare : txn.compares) shape.has_ranges |= !compare.range.single;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const store::Operation& operation : *branch) {
      ++shape.operations;
      if (const auto* range = std::get_if<store::Range>(&operation.what)) shape.has_ranges |= !range->range.single;
      if (const auto* erase = std::get_if<store::DeleteRange>(&operation.what))
        shape.has_ranges |= !erase->range.single;
      if (const auto* nested = std::get_if<store::Txn>(&operation.what)) add_to_shape(*nested, shape);
    }
  }
}

WriteShape shape_of(const Caller& caller, const store::Body& body) {
  WriteShape shape{.expects_denial = caller.expects_denial, .allows_late_reply = caller.allows_late_reply};
  shape.is_urgent =
      std::holds_alternative<store::LeaseRevoke>(body) || std::holds_alternative<store::SessionAttach>(body);
  if (const auto* txn = std::get_if<store::Txn>(&body)) add_to_shape(*txn, shape);
  if (const auto* erase = std::get_if<store::DeleteRange>(&body)) shape.has_ranges = !erase->range.single;
  if (const auto* znodes = std::get_if<store::ZnodeTxn>(&body))
    shape.operations = static_cast<uint32_t>(znodes->operations.size());
  if (const auto* revert = std::get_if<store::Revert>(&body))
    shape.operations = static_cast<uint32_t>(revert->keys.size());
  return shape;
}

template <class Callback, class Failure>
void deny(env::Loop& loop, Callback done, Failure failure) {
  loop.post(
      [done = std::move(done), failure = std::move(failure)]() mutable { done(std::unexpected(std::move(failure))); });
}

}  // namespace

LocalClient::LocalClient(ClientId id, env::Loop& loop, env::Loop& state_loop, RequestPort& state, uint64_t cluster_id,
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
  state_loop_.post([&state = state_, id = id_, sent = loop_.now(), batch = std::move(batch)]() mutable {
    state.submit(id, sent, std::move(batch));
  });
}

void LocalClient::receive_changes(const PageSpan& span) {
  const ChangePosition begin = std::max(span.begin, received_);
  if (begin >= span.end) return;
  received_ = span.end;
  const auto batches = std::span(span.page->batches).subspan(begin - span.page->first, span.end - begin);
  revision_ = batches.back()->revision;
  if (listener_ == nullptr) return;
  span.unwatched_as_of == interests_ ? listener_->on_unwatched_changes(batches) : listener_->on_changes(batches);
}

void LocalClient::receive(std::vector<Delivery> deliveries) {
  for (Delivery& delivery : deliveries) {
    if (const auto* span = std::get_if<PageSpan>(&delivery)) {
      receive_changes(*span);
    } else if (const auto* end = std::get_if<PageEnd>(&delivery)) {
      backlog_->bytes.fetch_sub(end->bytes, std::memory_order_relaxed);
    } else if (auto* reply = std::get_if<ProposalReply>(&delivery)) {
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
    } else if (const auto* progress = std::get_if<MemberProgress>(&delivery)) {
      progress_ = *progress;
      if (listener_ != nullptr) listener_->on_progress();
    } else if (listener_ != nullptr) {
      listener_->on_stop();
    }
  }
}

void LocalClient::set_access(auth::TablesPtr tables) {
  judge_ = auth::Judge(std::move(tables));
  if (listener_ != nullptr) listener_->on_access();
}

bool LocalClient::may_write(const Caller& caller, auth::Resource resource) const {
  return judge_.standing(auth::subject_of(caller.principals), time_.now(loop_))
      .rights->allows(resource, auth::Verb::Write);
}

Blob LocalClient::encode(const Caller& caller, const store::Body& body) {
  if (caller.tried != nullptr) ask(&QueryPort::try_command, *caller.tried, encode_for({}, body));
  return encode_for(caller, body);
}

void LocalClient::note_missing(const auth::TriedCaller& caller, const auth::MissingRight& missing) {
  if (judge_.on_trial()) ask(&QueryPort::note_missing, caller, missing);
}

void LocalClient::try_session(const auth::TriedCaller& caller, store::LeaseId session) {
  ask(&QueryPort::try_session, caller, session);
}

void LocalClient::trial_report(bool clear, Function<void(auth::TrialReport)> done) {
  ask(&QueryPort::trial_report, clear, std::move(done));
}

void LocalClient::listen(ChangeListener& listener) {
  listener_ = &listener;
  ask(&QueryPort::attach);
}

void LocalClient::wake_for(std::vector<store::KeyRange> ranges) {
  ++interests_;
  ask(&QueryPort::wake_for, std::move(ranges));
}

void LocalClient::wake_also_for(store::KeyRange range) {
  ++interests_;
  ask(&QueryPort::wake_also_for, std::move(range));
}

void LocalClient::propose(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  Blob command = encode(caller, body);
  if (command.size() > max_request_bytes_) {
    return loop_.post([done = std::move(done)]() mutable {
      done(NotApplied{Refusal::TooLarge, "the command is larger than the request limit"});
    });
  }
  const bool at_once =
      std::holds_alternative<store::SessionOpen>(body) || std::holds_alternative<store::SessionAttach>(body);
  submit(ProposalRequest{.command = std::move(command),
                         .done = std::move(done),
                         .at_once = at_once,
                         .requester = caller.requester,
                         .sender = Sender::of(caller),
                         .shape = shape_of(caller, body)});
}

namespace {

std::unique_ptr<LongRead> unless_empty(LongRead options) {
  return options.wanted || options.placed ? std::make_unique<LongRead>(std::move(options)) : nullptr;
}

}  // namespace

void LocalClient::read(const Caller& caller, const store::Body& body, Consistency consistency, LongRead options,
                       Function<void(Answer<Done>)> done) {
  submit(ReadRequest{.command = encode(caller, body),
                     .consistency = consistency,
                     .done = std::move(done),
                     .options = unless_empty(std::move(options)),
                     .sender = Sender::of(caller)});
}

ProposalTicket LocalClient::propose_as(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  Blob command = encode(caller, body);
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
  submit(ProposalRequest{.command = std::move(command),
                         .done = std::move(done),
                         .session = caller.session,
                         .generation = caller.generation,
                         .ticket = ++last_ticket_,
                         .requester = caller.requester,
                         .sender = Sender::of(caller),
                         .shape = shape_of(caller, body)});
  return last_ticket_;
}

void LocalClient::read_as(const Caller& caller, const store::Body& body, ProposalTicket after, LongRead options,
                          Function<void(Answer<Done>)> done) {
  submit(ReadRequest{.command = encode(caller, body),
                     .consistency = Consistency::Local,
                     .done = std::move(done),
                     .after = after,
                     .options = unless_empty(std::move(options)),
                     .sender = Sender::of(caller)});
}

// ---- Queries ------------------------------------------------------------------------------------

void LocalClient::history(const Caller& caller, HistoryRequest request, Function<void(Answer<History>)> done) {
  ask(&QueryPort::history, Asker(caller, time_.now(loop_)), std::move(request), std::move(done));
}

void LocalClient::read_past(const Caller& caller, PastReader reader, Function<void(Answer<store::Revision>)> done) {
  PastReader with_limit = [limit = max_request_bytes_, reader = std::move(reader)](store::Past past) mutable {
    past.set_command_limit(limit);
    reader(past);
  };
  ask(&QueryPort::read_past, Asker(caller, time_.now(loop_)), std::move(with_limit), std::move(done));
}

void LocalClient::read_log(const Caller& caller, LogRange range, Function<void(Answer<LogPage>)> done) {
  ask(&QueryPort::read_log, Asker(caller, time_.now(loop_)), range, std::move(done));
}

void LocalClient::sync(Function<void(Answer<store::Revision>)> done) { ask(&QueryPort::sync, std::move(done)); }

void LocalClient::renew_sessions(std::vector<store::LeaseId> ids,
                                 Function<void(Answer<std::vector<store::LeaseId>>)> done) {
  ask(&QueryPort::renew_sessions, std::move(ids), std::move(done));
}

void LocalClient::renew_lease(const Caller& caller, store::LeaseId lease, store::LeaseKind kind,
                              Function<void(Answer<LeaseRenewal>)> done) {
  ask(&QueryPort::renew_lease, Asker(caller, time_.now(loop_)), lease, kind, std::move(done));
}

void LocalClient::renew_leases(const Caller& caller, std::vector<store::LeaseId> ids,
                               Function<void(Answer<std::vector<int64_t>>)> done) {
  ask(&QueryPort::renew_leases, Asker(caller, time_.now(loop_)), std::move(ids), std::move(done));
}

void LocalClient::lease_holders(std::vector<store::LeaseId> ids, Function<void(std::vector<HeldLease>)> done) {
  ask(&QueryPort::lease_holders, std::move(ids), std::move(done));
}

void LocalClient::lease_time(const Caller& caller, store::LeaseId lease, bool with_keys,
                             Function<void(Answer<LeaseTime>)> done) {
  ask(&QueryPort::lease_time, Asker(caller, time_.now(loop_)), lease, with_keys, std::move(done));
}

void LocalClient::leases(const Caller& caller, store::LeaseKind kind,
                         Function<void(Answer<std::vector<store::LeaseId>>)> done) {
  ask(&QueryPort::leases, Asker(caller, time_.now(loop_)), kind, std::move(done));
}

void LocalClient::members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) {
  ask(&QueryPort::members, consistency, std::move(done));
}

void LocalClient::settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) {
  ask(&QueryPort::settled_members, std::move(done));
}

void LocalClient::change_members(const Caller& caller, MemberChange change,
                                 Function<void(std::expected<MembersChanged, MemberFailure>)> done) {
  if (!may_write(caller, auth::Resource::Operator)) return deny(loop_, std::move(done), MemberFailure::Denied);
  if (caller.requester.has_given_up(view_.leader_since)) return deny(loop_, std::move(done), MemberFailure::NoLeader);
  ask(&QueryPort::change_members, std::move(change), std::move(done));
}

void LocalClient::move_leader(const Caller& caller, MemberId to, Function<void(Result<>)> done) {
  if (!may_write(caller, auth::Resource::Operator))
    return deny(loop_, std::move(done), Error{Code::Refused, permission_denied().message});
  ask(&QueryPort::move_leader, to, std::move(done));
}

void LocalClient::status(Function<void(Status)> done) { ask(&QueryPort::status, std::move(done)); }

void LocalClient::quotas(Function<void(std::vector<store::PrefixQuota>)> done) {
  ask(&QueryPort::quotas, std::move(done));
}

void LocalClient::state_stats(bool with_sessions, Function<void(StateStats)> done) {
  using Sessions = std::vector<StateStats::Session>;
  if (!with_sessions) return count_state({}, std::move(done));
  ask(&QueryPort::list_sessions, [this, done = std::move(done)](Answer<Sessions> list) mutable {
    count_state(list ? std::move(*list) : Sessions(), std::move(done));
  });
}

void LocalClient::count_state(std::vector<StateStats::Session> sessions, Function<void(StateStats)> done) {
  ask(&QueryPort::state_stats, [sessions = std::move(sessions), done = std::move(done)](StateStats stats) mutable {
    stats.list = std::move(sessions);
    done(std::move(stats));
  });
}

void LocalClient::clocks(Function<void(ClockReport)> done) { ask(&QueryPort::clocks, std::move(done)); }

void LocalClient::hash_kv(const Caller& caller, store::Revision revision,
                          Function<void(std::expected<KvHash, HashFailure>)> done) {
  if (!may_write(caller, auth::Resource::Operator)) return deny(loop_, std::move(done), HashFailure::Denied);
  ask(&QueryPort::hash_kv, revision, std::move(done));
}

// The stream may outlive its client.
class LocalClient::Stream final : public SnapshotStream {
 public:
  Stream(LocalClient& client, OpenedSnapshot opened)
      : client_(client), alive_(client.self_), id_(opened.id), remaining_(std::make_shared<uint64_t>(opened.bytes)) {
    revision = opened.revision;
    keys = opened.keys;
  }
  ~Stream() override {
    if (*alive_ != nullptr) client_.ask(&QueryPort::close_snapshot, id_);
  }
  void next(size_t max_bytes, Function<void(Answer<Blob>)> done) override {
    // The reply may arrive after this object was destroyed.
    auto counted = [remaining = remaining_, done = std::move(done)](Answer<Blob> piece) mutable {
      if (piece) *remaining -= piece->size();
      done(std::move(piece));
    };
    client_.ask(&QueryPort::read_snapshot, id_, max_bytes, std::move(counted));
  }
  uint64_t remaining() const override { return *remaining_; }

 private:
  LocalClient& client_;
  std::shared_ptr<DeliveryPort*> alive_;
  const uint64_t id_;
  std::shared_ptr<uint64_t> remaining_;
};

void LocalClient::snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) {
  auto opened = [this, done = std::move(done)](Answer<OpenedSnapshot> snapshot) mutable {
    if (!snapshot) return done(std::unexpected(std::move(snapshot.error())));
    done(std::make_unique<Stream>(*this, *snapshot));
  };
  ask(&QueryPort::open_snapshot, Asker(caller, time_.now(loop_)), std::move(opened));
}

}  // namespace witan::node
