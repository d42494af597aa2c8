// LocalClient: the Client of one API loop, which exchanges the messages of ports/client_port.h with the state.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/node/client.h"
#include "core/node/ports/query_port.h"
#include "foundation/env/cluster_time.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class LocalClient final : public Client, public DeliveryPort {
 public:
  // `state` runs on `state_loop`, which outlives the client. Pass address() to StateMachine::add_client() before using
  // the client.
  LocalClient(ClientId id, env::Loop& loop, env::Loop& state_loop, RequestPort& state, uint64_t cluster_id,
              MemberId member_id, size_t max_request_bytes);
  ~LocalClient() override;

  ClientAddress address();
  void set_time(env::ClusterTime time) { time_ = std::move(time); }
  void receive(std::vector<Delivery> deliveries) override;
  void receive_changes(const PageSpan& span) override;

  uint64_t cluster_id() const override { return cluster_id_; }
  MemberId member_id() const override { return member_id_; }
  View view() const override { return view_; }
  MemberProgress progress() const override { return progress_; }
  const auth::Judge& judge() const override { return judge_; }
  store::Revision revision() const override { return revision_; }
  void note_missing(const auth::TriedCaller& caller, const auth::MissingRight& missing) override;
  void listen(ChangeListener& listener) override;
  void wake_for(std::vector<store::KeyRange> ranges) override;
  void wake_also_for(store::KeyRange range) override;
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
  void try_session(const auth::TriedCaller& caller, store::LeaseId session) override;
  void trial_report(bool clear, Function<void(auth::TrialReport)> done) override;
  void hash_kv(const Caller& caller, store::Revision revision,
               Function<void(std::expected<KvHash, HashFailure>)> done) override;
  void snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) override;

 private:
  class Stream;

  // Queues a request for the state. All requests of one turn are sent together.
  void submit(Submission submission);
  // Submits a call of a method of QueryPort.
  template <class Method, class... Arguments>
  void ask(Method method, Arguments... arguments) {
    submit(Query([method, id = id_, ... arguments = std::move(arguments)](QueryPort& port) mutable {
      (port.*method)(id, std::move(arguments)...);
    }));
  }
  void send();
  // Encodes a proposal or a read. During a trial, also submits a copy of the command to the trial.
  Blob encode(const Caller& caller, const store::Body& body);
  void set_access(auth::TablesPtr tables);
  bool may_write(const Caller& caller, auth::Resource resource) const;
  void count_state(std::vector<StateStats::Session> sessions, Function<void(StateStats)> done);

  const ClientId id_;
  env::Loop& loop_;
  env::Loop& state_loop_;
  RequestPort& state_;
  const uint64_t cluster_id_;
  const MemberId member_id_;
  const size_t max_request_bytes_;
  env::ClusterTime time_;  // for the expiry of tokens
  std::shared_ptr<Backlog> backlog_ = std::make_shared<Backlog>();
  // Posted tasks may outlive the client. They then find nullptr here.
  std::shared_ptr<DeliveryPort*> self_ = std::make_shared<DeliveryPort*>(this);

  ChangeListener* listener_ = nullptr;
  ProposalTicket last_ticket_ = 0;
  View view_;
  MemberProgress progress_;
  auth::Judge judge_;
  store::Revision revision_{0};
  std::vector<Submission> outgoing_;  // of this turn
  env::OncePerTurn send_later_{loop_, [this] { send(); }};
  ChangePosition received_ = 0;  // the listener has the batches before this position
  uint64_t interests_ = 0;       // calls of wake_for() and wake_also_for()
};

}  // namespace witan::node
