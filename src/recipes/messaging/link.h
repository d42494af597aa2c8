// Link: one connection of a caller to a member, and the calls on it.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include <absl/container/btree_map.h>

#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "foundation/wire/grpc_client.h"
#include "recipes/messaging/format.h"

namespace witan::messaging {

using CallId = uint64_t;

// Unlike client::Channel, a link never connects again, sends a deadline with each call, and writes the calls of one
// turn together. A link sends no call before the member has answered a ping, so that the calls to a paused, leaving or
// foreign process end as NotRun. All calls and callbacks run on the loop.
class Link final : private env::ConnectionHandler {
 public:
  struct Handlers {
    // Runs once for each call that was not abandoned, and never inside send(). Must not destroy the link.
    Function<void(CallId, Outcome)> on_outcome;
    // The link has no connection and no calls any more. Must not destroy the link.
    Function<void()> on_end;
  };

  // Begins to connect. `loop` and `network` must outlive the link.
  Link(env::Loop& loop, env::Network& network, const env::Address& address, Handlers handlers);

  // False once the link has ended or will end after its present calls.
  bool accepts_calls() const { return !retired_; }
  // `request` is an encoded CallRequest. Requires accepts_calls().
  void send(CallId call, Blob request, Instant deadline);
  // Cancels a call without an outcome. Returns whether the call was sent.
  bool abandon(CallId call);
  // Ends the link after its present calls.
  void retire();

 private:
  struct Call {
    Blob request;  // until it is sent
    Instant deadline;
    wire::StreamId stream{0};  // 0: not sent
  };

  void on_connected(Result<std::unique_ptr<env::Connection>> connection);
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override { end(reason); }
  void start(CallId id, Call& call);
  void deliver();
  void write();
  void flush();
  void check();
  void end(std::string_view reason);

  env::Loop& loop_;
  const env::Address address_;
  Handlers handlers_;
  wire::GrpcClientConnection grpc_;
  wire::GrpcClientConnection::Headers headers_;  // kept, so that a call allocates none
  std::unique_ptr<env::Connection> connection_;
  absl::btree_map<CallId, Call> calls_;
  absl::btree_map<wire::StreamId, CallId> streams_;  // the calls that were sent
  bool ready_ = false;                               // the member has answered the first ping
  bool retired_ = false;
  bool ended_ = false;
  // Since the member last sent bytes:
  int silent_checks_ = 0;
  bool pinged_ = false;
  bool abandoned_ = false;  // a call was abandoned, perhaps because the connection is dead

  env::Timer timer_;  // for the first ping, and then for check()
  env::OncePerTurn flush_;
  Guard guard_;
};

}  // namespace witan::messaging
