#include "core/node/testing/fake_client.h"

#include <algorithm>
#include <utility>

#include <fmt/ranges.h>

#include "core/node/ports/asker.h"
#include "core/node/ports/change_page.h"
#include "core/store/feature_level.h"
#include "core/store/past.h"
#include "foundation/base/check.h"

namespace witan::node::testing {

bool FakeClient::wakes_for(std::string_view key) const {
  return std::ranges::any_of(woken_for_, [&](const store::KeyRange& range) { return range.contains(key); });
}

void FakeClient::set_view(const View& view) {
  next_view = view;
  loop_.post([this, view] {
    view_ = view;
    if (listener_ != nullptr) listener_->on_view(view);
  });
}

void FakeClient::set_members(std::vector<MemberInfo> members) {
  members_now = std::move(members);
  ++next_view.members_version;
  next_view.members_changed = loop_.wall();
  if (next_view.members_version > 1) next_view.members_since = store_.revision();
  if (!members_told_late) set_view(next_view);
}

void FakeClient::begin_gap() { gap_from_ = store_.revision() + 1; }

// Reports the gap before a reply that is posted after batches were held back, because replies must not overtake changes
// (core F1).
void FakeClient::settle_gap() {
  if (!gap_from_ || *gap_from_ > store_.revision()) return;
  end_gap();
  begin_gap();
}

void FakeClient::end_gap() {
  const store::Revision from = *std::exchange(gap_from_, std::nullopt);
  const store::Revision to = store_.revision();
  if (to < from) return;
  loop_.post([this, from, to] {
    revision_ = to;
    if (listener_ != nullptr) listener_->on_gap(from, to);
  });
}

void FakeClient::deliver(store::ChangeBatchPtr batch) {
  if (batch == nullptr || gap_from_) return;
  loop_.post([this, batch] {
    revision_ = batch->revision;
    if (listener_ == nullptr) return;
    bool is_watched = false;
    for_each_watchable_key(*batch, [&](std::string_view key) { is_watched = is_watched || wakes_for(key); });
    is_watched ? listener_->on_changes({&batch, 1}) : listener_->on_unwatched_changes({&batch, 1});
  });
}

store::Reply FakeClient::apply(const store::Body& body, const Caller& caller) {
  // Encodes and decodes the command as on the wire, so that the store uses the bytes and not the views of the request.
  Blob bytes = encode_for(caller, body);
  store::set_stamp(bytes, loop_.wall());
  store::set_origin(bytes, {.member = member_id()});
  auto command = store::decode(bytes.view());
  CHECK(command.has_value(), "{}", command.error().message);
  store::Applied applied = store_.apply(++index_, *command, true);
  deliver(applied.changes);
  tell_sessions(body, applied.reply);
  if (std::holds_alternative<store::AccessChange>(body) && !applied.reply.failure) {
    loop_.post([this, tables = store_.access()] {
      judge_ = auth::Judge(tables);
      if (listener_ != nullptr) listener_->on_access();
    });
  }
  while (const auto ending = store_.next_ending({})) {
    const store::Command cleanup{.header = {.stamp = loop_.wall()}, .body = store::LeaseCleanup{*ending}};
    deliver(store_.apply(++index_, cleanup, true).changes);
    applied.reply.revision = store_.revision();
  }
  return std::move(applied.reply);
}

void FakeClient::change_access(const std::function<void(auth::Change&)>& edit) {
  store_.apply(++index_, {.header = {.feature_level = store::kFeatureOfAccess}}, false);
  auth::Change change = auth::Change::of(*store_.access());
  edit(change);
  const Blob bytes = auth::encode(change);
  CHECK(!apply(store::AccessChange{bytes}).failure);
}

void FakeClient::tell_sessions(const store::Body& body, const store::Reply& reply) {
  if (reply.failure) return;
  std::optional<SessionNews> news;
  if (const auto* attach = std::get_if<store::SessionAttach>(&body)) {
    news = SessionNews{.id = attach->id, .generation = std::get<store::LeaseGrantResult>(reply.result).generation};
  } else if (const auto* revoke = std::get_if<store::LeaseRevoke>(&body)) {
    if (revoke->kind == store::LeaseKind::ZooKeeper) news = SessionNews{.id = revoke->id, .generation = 0};
  }
  if (!news) return;
  loop_.post([this, news = *news] {
    if (listener_ != nullptr) listener_->on_session(news);
  });
}

void FakeClient::propose(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  ++proposals;
  requesters.push_back(caller.requester);
  if (caller.requester.has_given_up(view_.leader_since)) next_outcome = abandoned();
  if (auto outcome = std::exchange(next_outcome, std::nullopt)) {
    return loop_.post([outcome = std::move(*outcome), done = std::move(done)]() mutable { done(std::move(outcome)); });
  }
  store::Reply reply = apply(body, caller);
  settle_gap();
  loop_.post([reply = std::move(reply), done = std::move(done)]() mutable {
    done(Done{.reply = std::move(reply), .term = kTerm});
  });
}

// ---- sessions

void FakeClient::in_order(Task task) {
  if (held) return waiting_.push_back(std::move(task));
  task();
}

void FakeClient::release() {
  held = false;
  for (Task& task : std::exchange(waiting_, {})) task();
}

ProposalTicket FakeClient::propose_as(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) {
  ++proposals;
  requesters.push_back(caller.requester);
  const ProposalTicket ticket = ++last_ticket_;
  // The caller's views are invalid after the call, but the command's bytes are not.
  const auto bytes = std::make_shared<const Blob>(encode_for(caller, body));
  auto outcome = std::exchange(next_outcome, std::nullopt);
  in_order([this, bytes, outcome = std::move(outcome), done = std::move(done)]() mutable {
    if (!outcome) {
      const auto command = store::decode(bytes->view());
      CHECK(command.has_value(), "{}", command.error().message);
      const Caller who{.session = command->header.session,
                       .generation = command->header.attach_generation,
                       .principals = command->header.principals};
      outcome = Done{.reply = apply(command->body, who), .term = kTerm};
    }
    settle_gap();
    loop_.post([outcome = std::move(*outcome), done = std::move(done)]() mutable { done(std::move(outcome)); });
  });
  return ticket;
}

void FakeClient::read_as(const Caller& caller, const store::Body& body, ProposalTicket /*after*/, LongRead options,
                         Function<void(Answer<Done>)> done) {
  ++reads_local;
  if (auto refused = refusal()) {
    return loop_.post([refused = std::move(*refused), done = std::move(done)]() mutable {
      done(std::unexpected(std::move(refused)));
    });
  }
  std::vector<std::pair<store::ZnodeQuery, std::string>> reads;
  for (const store::ZnodeRead& read : std::get<store::ZnodeReads>(body).reads) {
    reads.emplace_back(read.query, read.path);
  }
  std::vector<std::string> principals(caller.principals.begin(), caller.principals.end());
  in_order([this, session = caller.session, reads = std::move(reads), principals = std::move(principals),
            options = std::move(options), done = std::move(done)]() mutable {
    settle_gap();
    store::ZnodeReads asked;
    for (const auto& [query, path] : reads) asked.reads.push_back({.query = query, .path = path});
    const std::vector<std::string_view> views(principals.begin(), principals.end());
    answer_read({.revision = store_.revision(), .result = store_.read_znodes(asked, session, views)},
                std::move(options), std::move(done));
  });
}

void FakeClient::answer_read(store::Reply reply, LongRead options, Function<void(Answer<Done>)> done) {
  if (options.wanted) wanted.push_back(*options.wanted);
  Task answer = [reply = std::move(reply), done = std::move(done)]() mutable {
    done(Done{.reply = std::move(reply), .term = kTerm});
  };
  if (!reads_are_long || (!options.placed && !options.wanted)) return loop_.post(std::move(answer));
  if (options.placed) loop_.post(std::move(options.placed));
  unfinished_.push_back(std::move(answer));
}

void FakeClient::finish_reads() {
  for (Task& answer : std::exchange(unfinished_, {})) loop_.post(std::move(answer));
}

void FakeClient::sync(Function<void(Answer<store::Revision>)> done) {
  if (auto refused = refusal()) {
    return loop_.post([refused = std::move(*refused), done = std::move(done)]() mutable {
      done(std::unexpected(std::move(refused)));
    });
  }
  in_order([this, done = std::move(done)]() mutable {
    settle_gap();
    loop_.post([revision = store_.revision(), done = std::move(done)]() mutable { done(revision); });
  });
}

void FakeClient::renew_sessions(std::vector<store::LeaseId> ids, Renewed done) {
  renewals.push_back(ids);
  if (leader_is_silent) {
    unanswered_.emplace_back(std::move(ids), std::move(done));
  } else {
    answer_renewal(ids, std::move(done));
  }
}

void FakeClient::answer_renewals() {
  leader_is_silent = false;
  for (auto& [ids, done] : std::exchange(unanswered_, {})) answer_renewal(ids, std::move(done));
}

void FakeClient::answer_renewal(const std::vector<store::LeaseId>& ids, Renewed done) {
  Answer<std::vector<store::LeaseId>> answer;
  if (auto refused = refusal()) {
    answer = std::unexpected(std::move(*refused));
  } else {
    for (const store::LeaseId id : ids) {
      const auto lease = store_.lease(id);
      if (!lease || lease->kind != store::LeaseKind::ZooKeeper) answer->push_back(id);
    }
  }
  loop_.post([answer = std::move(answer), done = std::move(done)]() mutable { done(std::move(answer)); });
}

void FakeClient::read(const Caller& caller, const store::Body& body, Consistency consistency, LongRead options,
                      Function<void(Answer<Done>)> done) {
  ++(consistency == Consistency::Local ? reads_local : reads_linearizable);
  if (auto refused = refusal()) {
    return loop_.post([refused = std::move(*refused), done = std::move(done)]() mutable {
      done(std::unexpected(std::move(refused)));
    });
  }
  settle_gap();
  store::Reply reply;
  reply.revision = store_.revision();
  if (!store_.permit(caller.principals, loop_.wall()).allows({}, body)) {
    reply.failure.reason = store::Reason::PermissionDenied;
  } else if (const auto* znodes = std::get_if<store::ZnodeReads>(&body)) {
    reply.result = store_.read_znodes(*znodes, caller.session, caller.principals);
  } else if (const auto* range = std::get_if<store::Range>(&body)) {
    auto result = store_.range(*range);
    if (result) {
      reply.result = std::move(*result);
    } else {
      reply.failure = result.error();
    }
  } else {
    reply = store_.read(std::get<store::Txn>(body));
  }
  answer_read(std::move(reply), std::move(options), std::move(done));
}

void FakeClient::history(const Caller& caller, HistoryRequest request, Function<void(Answer<History>)> done) {
  if (auto refused = refusal(Asker(caller, loop_.wall()).may_read(store_, request.ranges, request.from))) {
    return loop_.post([refused = std::move(*refused), done = std::move(done)]() mutable {
      done(std::unexpected(std::move(refused)));
    });
  }
  settle_gap();
  History history{.revision = store_.revision(), .term = kTerm};
  auto slice =
      store_.history(request.from, request.ranges, std::min(history_changes, request.max_batches), size_t{1} << 20);
  if (slice) {
    history.batches = std::move(slice->batches);
    history.through = slice->through;
    history.caught_up = slice->through == slice->current;
  } else {
    history.was_compacted = true;
    history.compacted = store_.compacted();
  }
  loop_.post([history = std::move(history), done = std::move(done)]() mutable { done(std::move(history)); });
}

void FakeClient::renew_lease(const Caller& caller, store::LeaseId id, store::LeaseKind kind,
                             Function<void(Answer<LeaseRenewal>)> done) {
  if (auto refused = refusal(Asker(caller, loop_.wall()).may_renew(store_, id))) {
    return loop_.post([refused = std::move(*refused), done = std::move(done)]() mutable {
      done(std::unexpected(std::move(refused)));
    });
  }
  const auto lease = store_.lease(id);
  const int64_t ttl = lease && lease->kind == kind ? lease->ttl_ms : 0;
  loop_.post([ttl, done = std::move(done)]() mutable { done(LeaseRenewal{.ttl_ms = ttl}); });
}

void FakeClient::renew_leases(const Caller& caller, std::vector<store::LeaseId> ids,
                              Function<void(Answer<std::vector<int64_t>>)> done) {
  Answer<std::vector<int64_t>> ttls;
  for (const store::LeaseId id : ids) {
    if (!Asker(caller, loop_.wall()).may_renew(store_, id)) break;
    const auto lease = store_.lease(id);
    ttls->push_back(lease && lease->kind == store::LeaseKind::Etcd ? lease->ttl_ms : 0);
  }
  if (auto refused = refusal()) ttls = std::unexpected(std::move(*refused));
  loop_.post([ttls = std::move(ttls), done = std::move(done)]() mutable { done(std::move(ttls)); });
}

void FakeClient::lease_holders(std::vector<store::LeaseId> ids, Function<void(std::vector<HeldLease>)> done) {
  std::vector<HeldLease> found;
  for (const store::LeaseId id : ids) {
    if (const auto lease = store_.lease(id)) found.push_back({id, lease->kind, lease->owner, lease->holder});
  }
  loop_.post([found = std::move(found), done = std::move(done)]() mutable { done(std::move(found)); });
}

void FakeClient::lease_time(const Caller& caller, store::LeaseId id, bool with_keys,
                            Function<void(Answer<LeaseTime>)> done) {
  if (with_keys && !Asker(caller, loop_.wall()).may_list(store_, id)) {
    return loop_.post([done = std::move(done)]() mutable { done(std::unexpected(NotApplied{Refusal::Denied})); });
  }
  LeaseTime time;
  if (const auto lease = store_.lease(id)) {
    time = {.found = true, .granted_ms = lease->ttl_ms, .remaining_ms = lease->ttl_ms - 1};
    if (with_keys) time.keys = store_.lease_keys(id);
  }
  loop_.post([time = std::move(time), done = std::move(done)]() mutable { done(std::move(time)); });
}

void FakeClient::trial_report(bool /*clear*/, Function<void(auth::TrialReport)> done) {
  loop_.post([done = std::move(done)]() mutable { done({}); });
}

void FakeClient::leases(const Caller& /*caller*/, store::LeaseKind kind,
                        Function<void(Answer<std::vector<store::LeaseId>>)> done) {
  std::vector<store::LeaseId> ids;
  for (const store::LeaseInfo& lease : store_.leases(std::nullopt, 1'000'000)) {
    if (lease.kind == kind) ids.push_back(lease.id);
  }
  loop_.post([ids = std::move(ids), done = std::move(done)]() mutable { done(std::move(ids)); });
}

void FakeClient::members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) {
  ++(consistency == Consistency::Local ? reads_local : reads_linearizable);
  settled_members(std::move(done));
}

void FakeClient::settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) {
  loop_.post([members = members_now, done = std::move(done)]() mutable { done(std::move(members)); });
}

void FakeClient::change_members(const Caller& /*caller*/, MemberChange change,
                                Function<void(std::expected<MembersChanged, MemberFailure>)> done) {
  if (auto failure = std::exchange(next_member_failure, std::nullopt)) {
    return loop_.post([failure = *failure, done = std::move(done)]() mutable { done(std::unexpected(failure)); });
  }
  MembersChanged changed{.term = kTerm};
  if (const auto* replacing = std::get_if<ReplaceMembers>(&change)) {
    auto replaced = replace(*replacing);
    return loop_.post(
        [replaced = std::move(replaced), done = std::move(done)]() mutable { done(std::move(replaced)); });
  }
  if (const auto* add = std::get_if<AddMember>(&change)) {
    changed.subject = MemberId(100 + members_now.size());
    members_now.push_back({.id = changed.subject, .peer_urls = add->peer_urls, .is_learner = add->learner});
    calls.push_back(fmt::format("add {}", fmt::join(add->peer_urls, ",")));
  } else if (const auto* removed = std::get_if<RemoveMember>(&change)) {
    changed.subject = removed->id;
    std::erase_if(members_now, [&](const auto& m) { return m.id == removed->id; });
    calls.push_back("remove " + std::to_string(removed->id.value));
  } else if (const auto* updated = std::get_if<UpdateMember>(&change)) {
    changed.subject = updated->id;
    calls.push_back(fmt::format("update {}", fmt::join(updated->peer_urls, ",")));
  } else {
    changed.subject = std::get<PromoteMember>(change).id;
    calls.push_back("promote " + std::to_string(changed.subject.value));
  }
  changed.members = members_now;
  loop_.post([changed = std::move(changed), done = std::move(done)]() mutable { done(std::move(changed)); });
}

// Applies the change without the checks of core/node/membership.h, which a real member makes.
std::expected<MembersChanged, MemberFailure> FakeClient::replace(const ReplaceMembers& replace) {
  if (replace.expected_version && *replace.expected_version != next_view.members_version) {
    return std::unexpected(MemberFailure::VersionMismatch);
  }
  std::vector<MemberInfo> members;
  std::string call = replace.whole ? "replace whole" : "replace";
  for (const MemberInfo& member : members_now) {
    const bool joins =
        std::ranges::find(replace.joining, member.number, &JoiningMember::number) != replace.joining.end();
    const bool named = std::ranges::find(replace.leaving, member.number) != replace.leaving.end();
    if (!joins && !named && !replace.whole) members.push_back(member);
  }
  for (const uint32_t number : replace.leaving) call += fmt::format(" -{}", number);
  for (const JoiningMember& joiner : replace.joining) {
    call += fmt::format(" +{}", joiner.number);
    members.push_back({.id = MemberId(100 + joiner.number),
                       .name = {},
                       .peer_urls = joiner.peer_urls,
                       .client_urls = {},
                       .is_learner = joiner.learner,
                       .number = joiner.number,
                       .zookeeper = joiner.zookeeper,
                       .election_port = joiner.election_port});
  }
  calls.push_back(std::move(call));
  set_members(std::move(members));
  return MembersChanged{.members = members_now,
                        .version = next_view.members_version,
                        .changed = next_view.members_changed,
                        .subject = kNoMember,
                        .term = kTerm};
}

void FakeClient::move_leader(const Caller& /*caller*/, MemberId to, Function<void(Result<>)> done) {
  calls.push_back("move " + std::to_string(to.value));
  Result<> result;
  if (const auto code = std::exchange(next_transfer_error, std::nullopt)) result = witan::fail(*code, "no");
  loop_.post([result, done = std::move(done)]() mutable { done(result); });
}

void FakeClient::state_stats(bool with_sessions, Function<void(StateStats)> done) {
  const store::Usage usage = store_.usage();
  StateStats out;
  out.znodes = store_.znode_count();
  out.data_bytes = usage.data_bytes;
  out.sessions = usage.sessions;
  out.session_keys = usage.session_keys;
  out.members = out.voters = members_now.size();
  out.votes = true;
  if (with_sessions) {
    for (const store::LeaseInfo& lease : store_.leases(std::nullopt, 10'000)) {
      if (lease.kind != store::LeaseKind::ZooKeeper) continue;
      out.list.push_back({.id = lease.id, .timeout_ms = lease.ttl_ms, .keys = store_.lease_keys(lease.id)});
    }
  }
  loop_.post([done = std::move(done), out = std::move(out)]() mutable { done(std::move(out)); });
}

void FakeClient::clocks(Function<void(ClockReport)> done) {
  loop_.post([done = std::move(done), out = clocks_now]() mutable { done(std::move(out)); });
}

void FakeClient::read_past(const Caller& caller, PastReader reader, Function<void(Answer<store::Revision>)> done) {
  const store::Permit permit = store_.permit(caller.principals, loop_.wall());
  reader(store::Past(store_, &permit));
  loop_.post([revision = store_.revision(), done = std::move(done)]() mutable { done(revision); });
}

// The fake has no log.
void FakeClient::read_log(const Caller& /*caller*/, LogRange /*range*/, Function<void(Answer<LogPage>)> done) {
  loop_.post([done = std::move(done)]() mutable { done(LogPage()); });
}

void FakeClient::quotas(Function<void(std::vector<store::PrefixQuota>)> done) {
  loop_.post([quotas = store_.quotas(), done = std::move(done)]() mutable { done(std::move(quotas)); });
}

void FakeClient::status(Function<void(Status)> done) {
  Status status{.cluster_id = cluster_id(),
                .member_id = member_id(),
                .leader = view_.leader,
                .term = view_.term,
                .commit_index = index_,
                .applied_index = index_,
                .revision = store_.revision(),
                .compacted = store_.compacted(),
                .is_learner = view_.is_learner,
                .bytes_in_use = 4096,
                .bytes_allocated = 8192,
                .counted_bytes = 4096,
                .quota_bytes = quota_bytes,
                .alarms = store_.alarms()};
  loop_.post([status = std::move(status), done = std::move(done)]() mutable { done(std::move(status)); });
}

void FakeClient::hash_kv(const Caller& /*caller*/, store::Revision revision,
                         Function<void(std::expected<KvHash, HashFailure>)> done) {
  std::expected<KvHash, HashFailure> result;
  if (auto reader = store_.start_hash(revision)) {
    while (!reader->step(1000)) {
    }
    const store::HashKv hash = reader->result();
    result = KvHash{.hash = hash.hash,
                    .hash_revision = hash.hashed,
                    .compacted = hash.compacted,
                    .revision = store_.revision(),
                    .term = kTerm};
  } else {
    const bool compacted = reader.error().reason == store::Reason::RevisionCompacted;
    result = std::unexpected(compacted ? HashFailure::Compacted : HashFailure::Future);
  }
  loop_.post([result, done = std::move(done)]() mutable { done(result); });
}

namespace {

class StringSnapshot final : public SnapshotStream {
 public:
  StringSnapshot(env::Loop& loop, std::string bytes) : loop_(loop), bytes_(std::move(bytes)) {}
  void next(size_t max_bytes, Function<void(Answer<Blob>)> done) override {
    Blob piece(std::string_view(bytes_).substr(at_, max_bytes));
    at_ += piece.size();
    loop_.post([piece, done = std::move(done)]() mutable { done(piece); });
  }
  uint64_t remaining() const override { return bytes_.size() - at_; }

 private:
  env::Loop& loop_;
  std::string bytes_;
  size_t at_ = 0;
};

}  // namespace

void FakeClient::snapshot(const Caller& /*caller*/, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) {
  loop_.post(
      [this, done = std::move(done)]() mutable { done(std::make_unique<StringSnapshot>(loop_, snapshot_bytes)); });
}

}  // namespace witan::node::testing
