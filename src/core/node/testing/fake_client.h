// FakeClient: a member that consists of a real store only, for the tests and fuzzers of the APIs.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/node/client.h"
#include "core/store/store.h"
#include "foundation/env/loop.h"
#include "foundation/env/testing/test_loop.h"

namespace witan::node::testing {

using env::testing::TestLoop;

// A cluster of one member that applies commands at once. Everything is posted to the loop in apply order, as core F1
// requires.
class FakeClient final : public Client {
 public:
  explicit FakeClient(env::Loop& loop) : loop_(loop) {}

  // ---- controls for tests
  View next_view{.leader = MemberId(7), .term = 3, .is_learner = false, .is_leader = true, .number = 1};
  void set_view(const View& view);
  void set_progress(const MemberProgress& progress) {
    progress_ = progress;
    listener_->on_progress();
  }
  // If set, the outcome of the next proposal, which is then not applied.
  std::optional<Outcome> next_outcome;
  // If set, the result of the next read, renewal, query or history.
  std::optional<NotApplied> next_refusal;
  std::optional<MemberFailure> next_member_failure;
  std::optional<Code> next_transfer_error;
  // From now on change batches are held back. end_gap() reports them as a gap, and so does an answer that must not
  // overtake them.
  void begin_gap();
  void end_gap();
  size_t history_changes = 1000;  // examined by one history request
  int64_t quota_bytes = 0;
  std::vector<MemberInfo> members_now{{.id = MemberId(7),
                                       .name = "n1",
                                       .peer_urls = {"http://127.0.0.1:2380"},
                                       .client_urls = {"http://127.0.0.1:2379"}}};
  std::string snapshot_bytes = "state";
  ClockReport clocks_now;
  std::vector<std::string> calls;  // arguments of change_members and move_leader
  // If true, replacing the members does not deliver a view.
  bool members_told_late = false;
  // Replaces the members, as if another client had changed them.
  void set_members(std::vector<MemberInfo> members);
  // True if a change of `key` would wake the loop.
  bool wakes_for(std::string_view key) const;
  size_t proposals = 0;
  std::vector<Requester> requesters;  // of every proposal
  size_t reads_linearizable = 0;
  size_t reads_local = 0;
  // While true, commands and reads of sessions are held back. release() executes them in order.
  bool held = false;
  void release();
  // While true, session reports are not answered. answer_renewals() answers them.
  bool leader_is_silent = false;
  void answer_renewals();
  // While true, reads that may be long are held back after `placed` ran. finish_reads() answers them with the state of
  // that time.
  bool reads_are_long = false;
  void finish_reads();
  std::vector<std::weak_ptr<const void>> wanted;      // `wanted` of every read that has it
  std::vector<std::vector<store::LeaseId>> renewals;  // every session report
  // Raises the store to the level of access control, and applies a change to the present tables.
  void change_access(const std::function<void(auth::Change&)>& edit);
  store::Store& store() { return store_; }

  // Applies a command as if a client on another loop had sent it.
  store::Reply apply(const store::Body& body) { return apply(body, Caller::member()); }
  store::Reply apply(const store::Body& body, const Caller& caller);

  // ---- Client
  uint64_t cluster_id() const override { return 0xc1; }
  MemberId member_id() const override { return MemberId(7); }
  View view() const override { return view_; }
  MemberProgress progress() const override { return progress_; }
  const auth::Judge& judge() const override { return judge_; }
  store::Revision revision() const override { return revision_; }
  void listen(ChangeListener& listener) override { listener_ = &listener; }
  void wake_for(std::vector<store::KeyRange> ranges) override { woken_for_ = std::move(ranges); }
  void wake_also_for(store::KeyRange range) override { woken_for_.push_back(std::move(range)); }
  void propose(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) override;
  ProposalTicket propose_as(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) override;
  using Client::read;
  using Client::read_as;
  void read_as(const Caller& caller, const store::Body& body, ProposalTicket after, LongRead options,
               Function<void(Answer<Done>)> done) override;
  void sync(Function<void(Answer<store::Revision>)> done) override;
  void renew_sessions(std::vector<store::LeaseId> ids,
                      Function<void(Answer<std::vector<store::LeaseId>>)> done) override;
  void read(const Caller& caller, const store::Body& body, Consistency consistency, LongRead options,
            Function<void(Answer<Done>)> done) override;
  void history(const Caller& caller, HistoryRequest request, Function<void(Answer<History>)> done) override;
  void renew_lease(const Caller& caller, store::LeaseId id, store::LeaseKind kind,
                   Function<void(Answer<LeaseRenewal>)> done) override;
  void renew_leases(const Caller& caller, std::vector<store::LeaseId> ids,
                    Function<void(Answer<std::vector<int64_t>>)> done) override;
  void lease_holders(std::vector<store::LeaseId> ids, Function<void(std::vector<HeldLease>)> done) override;
  void lease_time(const Caller& caller, store::LeaseId id, bool with_keys,
                  Function<void(Answer<LeaseTime>)> done) override;
  void leases(const Caller& caller, store::LeaseKind kind,
              Function<void(Answer<std::vector<store::LeaseId>>)> done) override;
  void members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) override;
  void settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) override;
  void change_members(const Caller& caller, MemberChange change,
                      Function<void(std::expected<MembersChanged, MemberFailure>)> done) override;
  void move_leader(const Caller& caller, MemberId to, Function<void(Result<>)> done) override;
  void status(Function<void(Status)> done) override;
  void quotas(Function<void(std::vector<store::PrefixQuota>)> done) override;
  void read_past(const Caller& caller, PastReader reader, Function<void(Answer<store::Revision>)> done) override;
  void read_log(const Caller& caller, LogRange range, Function<void(Answer<LogPage>)> done) override;
  void state_stats(bool with_sessions, Function<void(StateStats)> done) override;
  void clocks(Function<void(ClockReport)> done) override;
  void trial_report(bool clear, Function<void(auth::TrialReport)> done) override;
  void hash_kv(const Caller& caller, store::Revision revision,
               Function<void(std::expected<KvHash, HashFailure>)> done) override;
  void snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) override;

 private:
  static constexpr uint64_t kTerm = 3;
  using Renewed = Function<void(Answer<std::vector<store::LeaseId>>)>;
  void deliver(store::ChangeBatchPtr batch);
  std::expected<MembersChanged, MemberFailure> replace(const ReplaceMembers& replace);
  void tell_sessions(const store::Body& body, const store::Reply& reply);
  void in_order(Task task);
  void answer_renewal(const std::vector<store::LeaseId>& ids, Renewed done);
  void settle_gap();
  void answer_read(store::Reply reply, LongRead options, Function<void(Answer<Done>)> done);
  std::optional<NotApplied> refusal() { return std::exchange(next_refusal, std::nullopt); }
  std::optional<NotApplied> refusal(bool allowed) {
    return allowed ? refusal() : NotApplied{Refusal::Denied, "denied"};
  }

  env::Loop& loop_;
  store::Store store_;
  auth::Judge judge_;
  uint64_t index_ = 0;
  ChangeListener* listener_ = nullptr;
  std::vector<store::KeyRange> woken_for_ = {store::KeyRange::all()};
  View view_ = next_view;
  MemberProgress progress_;
  store::Revision revision_{1};
  std::optional<store::Revision> gap_from_;
  ProposalTicket last_ticket_ = 0;
  std::deque<Task> waiting_;  // while held
  std::vector<std::pair<std::vector<store::LeaseId>, Renewed>> unanswered_;
  std::vector<Task> unfinished_;  // answers of reads that were held back
};

}  // namespace witan::node::testing
