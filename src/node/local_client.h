// LocalClient: the Client of one API loop, which exchanges messages with the state machine. The requests of one turn
// are sent as one batch. Changes and replies arrive in one sequence in apply order (core F1).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <variant>
#include <vector>

#include "env/loop.h"
#include "env/once_per_turn.h"
#include "node/client.h"

namespace witan::node {

class LocalClient;
class StateMachine;
using ClientId = uint32_t;

// ---- From an API loop to the state machine ------------------------------------------------------

struct ProposalRequest {
  Blob command;
  Function<void(Outcome)> done;
  store::LeaseId session;  // with `generation` and `ticket`: see Client::propose_as
  uint64_t generation = 0;
  ProposalTicket ticket = 0;
  bool too_large = false;  // `command` is empty: the proposal is refused, in order
  bool at_once = false;    // fails if there is no leader: see Client::propose
};
struct ReadRequest {
  Blob command;
  Consistency consistency = Consistency::Linearizable;
  Function<void(Answer<Done>)> done;
  ProposalTicket after = 0;           // the read waits for the outcome of this proposal
  std::unique_ptr<LongRead> options;  // null: none were given
};
// All other requests: a function that runs on the state's loop.
using StateMachineTask = Function<void(StateMachine&)>;
using Submission = std::variant<ProposalRequest, ReadRequest, StateMachineTask>;

// ---- From the state machine to an API loop ------------------------------------------------------

struct News {
  store::ChangeBatchPtr batch;
  size_t bytes = 0;  // counted in the backlog
};
struct ProposalReply {
  Function<void(Outcome)> done;
  Outcome outcome;
};
struct ReadReply {
  Function<void(Answer<Done>)> done;
  Answer<Done> answer;
};
struct Gap {
  store::Revision from;
  store::Revision to;
};
struct Attached {
  store::Revision revision;
  View view;
  auth::TablesPtr access;
};
struct Stopping {};
using Delivery =
    std::variant<News, ProposalReply, ReadReply, Gap, View, Attached, Stopping, Task, SessionNews, auth::TablesPtr>;

// Bytes of change batches that were posted to a loop and are not handled yet. Both loops write the counter.
struct Backlog {
  std::atomic<size_t> bytes{0};
};

// The address of a client for the state machine. The address may outlive the client.
struct ClientAddress {
  ClientId id = 0;
  std::shared_ptr<LocalClient*> self;  // contains nullptr after the client was destroyed; read on the client's loop
  env::Loop* loop = nullptr;
  std::shared_ptr<Backlog> backlog;
};

class LocalClient final : public Client {
 public:
  // `state` runs on `state_loop`, which outlives the client. Pass address() to StateMachine::add_client() before using
  // the client.
  LocalClient(ClientId id, env::Loop& loop, env::Loop& state_loop, StateMachine& state, uint64_t cluster_id,
              MemberId member_id, size_t max_request_bytes);
  ~LocalClient() override;

  ClientId id() const { return id_; }
  ClientAddress address();
  void receive(std::vector<Delivery> deliveries);  // on this client's loop

  uint64_t cluster_id() const override { return cluster_id_; }
  MemberId member_id() const override { return member_id_; }
  View view() const override { return view_; }
  const auth::Judge& judge() const override { return judge_; }
  store::Revision revision() const override { return revision_; }
  void listen(ChangeListener& listener) override;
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
  void lease_time(const Caller& caller, store::LeaseId id, bool with_keys,
                  Function<void(Answer<LeaseTime>)> done) override;
  void leases(store::LeaseKind kind, Function<void(Answer<std::vector<store::LeaseId>>)> done) override;
  void members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) override;
  void settled_members(Function<void(Answer<std::vector<MemberInfo>>)> done) override;
  void change_members(const Caller& caller, MemberChange change,
                      Function<void(std::expected<MembersChanged, MemberFailure>)> done) override;
  void move_leader(const Caller& caller, MemberId to, Function<void(Result<>)> done) override;
  void status(Function<void(Status)> done) override;
  void state_stats(bool with_sessions, Function<void(StateStats)> done) override;
  void clocks(Function<void(ClockReport)> done) override;
  void hash_kv(const Caller& caller, store::Revision revision,
               Function<void(std::expected<KvHash, HashFailure>)> done) override;
  void snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) override;

  // Queues a request for the state machine. All requests of one turn are sent together.
  void submit(Submission submission);

 private:
  void send();
  void set_access(auth::TablesPtr tables);
  bool may_write(const Caller& caller, auth::Resource resource) const;
  void count_state(std::vector<StateStats::Session> sessions, Function<void(StateStats)> done);

  const ClientId id_;
  env::Loop& loop_;
  env::Loop& state_loop_;
  StateMachine& state_;
  const uint64_t cluster_id_;
  const MemberId member_id_;
  const size_t max_request_bytes_;
  std::shared_ptr<Backlog> backlog_ = std::make_shared<Backlog>();
  // Posted tasks may outlive the client. They then find nullptr here.
  std::shared_ptr<LocalClient*> self_ = std::make_shared<LocalClient*>(this);

  ChangeListener* listener_ = nullptr;
  ProposalTicket last_ticket_ = 0;
  View view_;
  auth::Judge judge_;
  store::Revision revision_{0};
  std::vector<Submission> outgoing_;  // of this turn
  env::OncePerTurn send_later_{loop_, [this] { send(); }};
  std::vector<store::ChangeBatchPtr> run_;  // consecutive batches of a delivery
};

}  // namespace witan::node
