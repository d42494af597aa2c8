// Requests: runs the requests of one session. Sends them to the member, and passes the results to the reply stream.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "api/zookeeper/authentication.h"
#include "api/zookeeper/handshake.h"
#include "api/zookeeper/reply_stream.h"
#include "api/zookeeper/request_codec.h"
#include "api/zookeeper/server_context.h"
#include "api/zookeeper/watch_restore.h"
#include "core/node/client.h"
#include "foundation/base/guard.h"
#include "foundation/env/loop.h"
#include "foundation/env/timer.h"
#include "foundation/wire/limits.h"

namespace witan::api::zookeeper {

// The destructor drops all requests in progress. Never close the connection or destroy this object within a call to it;
// ReplyStream::close() takes effect later in the same turn.
class Requests {
 public:
  // `connection` is the id of the connection. References outlive this object.
  Requests(ServerContext& context, uint32_t connection, const Session& session, Authentication& authentication,
           ReplyStream& replies);
  ~Requests();
  Requests(const Requests&) = delete;
  Requests& operator=(const Requests&) = delete;

  // Starts a request. Returns false if the request can only start after earlier requests are answered.
  bool begin(std::string_view packet);
  // Continues a setWatches request that waits until the client has read the events sent so far.
  void resume();
  // Renews the session.
  void report_alive();
  // Updates the number of watches for the limit of the user, and their memory. Returns false above a limit.
  bool count_watches();
  // The client has closed its socket or its sending side.
  void on_input_ended() { source_.half_close(context_.loop.now()); }
  bool restores_watches() const { return restore_ != nullptr; }
  // The client has requested the end of its session.
  bool closes_session() const { return closes_session_; }

 private:
  using Number = uint64_t;  // of a request, in the reply stream

  // True for a write with a path on which the client has no right, by the tables of this loop.
  bool expects_denial(const RequestBody& body) const;
  void run(Number number, const RequestBody& body);
  node::Caller caller() const;
  // False while the user exceeds its rate. The connection is flushed again a moment later.
  bool admit(const RequestBody& body);
  void audit(std::string_view operation, std::string_view target, ErrorCode error) const;
  void audit(const Slot& slot, ErrorCode error) const;
  // Wraps a callback of the member, which is dropped when this object is destroyed.
  template <class Call>
  auto callback(Call call) const {
    return guard_.wrap(std::move(call));
  }

  // ---- writes
  template <class Request>
  void write(Number number, const Request& request);
  void propose(Number number, const store::ZnodeTxn& txn);
  void on_written(Number number, const node::Outcome& outcome);

  // ---- reads
  template <class Request>
  void read(Number number, const Request& request);
  void read_all(Number number, const store::ZnodeReads& reads);
  void on_placed(Number number);
  void on_read(Number number, node::Answer<node::Done> answer);
  bool admit_parts(Number number, size_t parts);
  void answer_in_slices(Number number, store::ZnodeReadsResult result, std::unique_ptr<env::MemoryShare> share);
  bool answer_slice(Number number, LongResult& result, env::MemoryShare& share);

  // ---- other requests
  void handle(Number number, const MultiRequest& request);
  void handle(Number number, const MultiReadRequest& request);
  void handle(Number number, const SyncRequest& request);
  void handle(Number number, const PingRequest& request);
  void handle(Number number, const AddWatchRequest& request);
  void handle(Number number, const AuthRequest& request);
  void log_in(Number number, std::string_view proof);
  void refuse_login(Number number, std::string_view user);
  void handle(Number number, const SaslRequest& request);
  // `before` is the number of principals before this step of the exchange.
  void answer_sasl(Number number, size_t before, Result<Chain> answer);
  void handle(Number number, const WhoAmIRequest& request);
  void handle(Number number, const CloseSessionRequest& request);
  void handle(Number number, const ReconfigRequest& request);
  void handle(Number number, const SetWatchesRequest& request);
  void continue_restore();
  void apply_restored(const WatchRestore::Output& restored);

  // Sets a watch. Returns false if the client has too many watches, which closes the connection.
  bool watch(std::string_view path, WatchKinds kinds);

  ServerContext& context_;
  const uint32_t connection_;
  const Session session_;
  Authentication& authentication_;
  ReplyStream& replies_;
  wire::AnswerBudget budget_;  // limits the size of pending answers of reads that may be large
  node::ProposalTicket last_write_;
  bool closes_session_ = false;
  bool logging_in_ = false;      // a password or ticket is being verified, and all later requests wait
  uint64_t last_round_ = 0;      // Liveness round of the last request
  uint64_t previous_round_ = 0;  // Liveness round of the last request in an earlier round

  std::unique_ptr<WatchRestore> restore_;  // of the running setWatches request
  Number restore_number_ = 0;              // its number
  bool restore_paused_ = false;

  // One for all writes, so that no write of the session is proposed after a dropped one (core L5d).
  node::RequesterSource source_;
  WatcherShare watchers_;
  env::Timer throttle_;
  env::TimerId refusal_timer_ = 0;  // runs until a wrong SASL token is answered
  Guard guard_;
};

}  // namespace witan::api::zookeeper
