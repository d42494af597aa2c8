// The messages between an API loop and the state's loop. The requests of one turn are sent as one batch. Changes and
// replies come back in one sequence in apply order (core F1).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <variant>
#include <vector>

#include "core/node/client.h"
#include "core/node/ports/change_page.h"
#include "core/node/ports/sender.h"
#include "foundation/env/loop.h"

namespace witan::node {

using ClientId = uint32_t;
class QueryPort;

// ---- From an API loop to the state --------------------------------------------------------------

// The times at which a request left its API loop and reached the state.
struct Arrival {
  Instant sent;
  Instant received;
};

// The properties of a command that decide about its turn, so that the state need not decode the command.
struct WriteShape {
  uint32_t operations = 1;
  bool has_ranges = false;         // the cost depends on the number of keys in the state
  bool is_urgent = false;          // ends a lease, or keeps a session alive
  bool expects_denial = false;     // see Caller
  bool allows_late_reply = false;  // see Caller
};

struct ProposalRequest {
  Blob command;
  Function<void(Outcome)> done;
  store::LeaseId session;  // with `generation` and `ticket`: see Client::propose_as
  uint64_t generation = 0;
  ProposalTicket ticket = 0;
  bool too_large = false;  // `command` is empty: the proposal is refused, in order
  bool at_once = false;    // fails if there is no leader: see Client::propose
  Requester requester{};
  Sender sender{};
  WriteShape shape{};
};
struct ReadRequest {
  Blob command;
  Consistency consistency = Consistency::Linearizable;
  Function<void(Answer<Done>)> done;
  ProposalTicket after = 0;           // the read waits for the outcome of this proposal
  std::unique_ptr<LongRead> options;  // null: none were given
  Sender sender{};
  Arrival arrival{};                 // set by the state, like the next field
  Instant begun = Instant::never();  // the start of the execution
};
// All other requests: a call of one method of the port.
using Query = Function<void(QueryPort&)>;
using Submission = std::variant<ProposalRequest, ReadRequest, Query>;

class RequestPort {
 public:
  virtual ~RequestPort() = default;
  // Called on the state's loop. Starts the requests in their order.
  virtual void submit(ClientId client, Instant sent, std::vector<Submission> submissions) = 0;
};

// ---- From the state to an API loop --------------------------------------------------------------

// The client has received all spans of a page.
struct PageEnd {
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
using Delivery = std::variant<PageSpan, PageEnd, ProposalReply, ReadReply, Gap, View, Attached, Stopping, Task,
                              SessionNews, auth::TablesPtr, MemberProgress>;

class DeliveryPort {
 public:
  virtual ~DeliveryPort() = default;
  // Called on the API loop.
  virtual void receive(std::vector<Delivery> deliveries) = 0;
  virtual void receive_changes(const PageSpan& span) = 0;
};

// Bytes of the pages whose end was posted to a loop and is not handled yet. Both loops write the counter.
struct Backlog {
  std::atomic<size_t> bytes{0};
};

// The address of a client for the state's loop. The address may outlive the client.
struct ClientAddress {
  ClientId id = 0;
  std::shared_ptr<DeliveryPort*> self;  // contains nullptr after the client was destroyed; read on the client's loop
  env::Loop* loop = nullptr;
  std::shared_ptr<Backlog> backlog;
};

}  // namespace witan::node
