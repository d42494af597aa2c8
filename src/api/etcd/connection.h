// Connection: one client connection of the etcd API. It decodes HTTP/2 and gRPC, dispatches calls to their handlers and
// encodes their answers. All methods run on the API loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "api/etcd/call.h"
#include "api/etcd/callers.h"
#include "api/etcd/large_reads.h"
#include "api/etcd/large_requests.h"
#include "api/etcd/service.h"
#include "foundation/base/guard.h"
#include "foundation/env/network.h"
#include "foundation/wire/grpc_server.h"

namespace witan::api::etcd {

class Gateway;
class PageCalls;

enum class PortKind : uint8_t {
  Clients,
  Probes,  // serves only health checks, the version and metrics, because such a port has no TLS as a rule
};

// Owner of connections (Server).
class ConnectionOwner {
 public:
  virtual ~ConnectionOwner() = default;
  // Calls flush() of this connection before the turn ends.
  virtual void flush_later(uint32_t connection) = 0;
  // The connection is closed. The owner must destroy it, but not within this call.
  virtual void closed(uint32_t connection) = 0;
  // See SendAway::may_close().
  virtual bool may_send_away(Instant accepted) = 0;
};

class Connection final : private env::ConnectionHandler, private wire::GrpcHandler, private MemoryHolder {
 public:
  Connection(Service& service, ConnectionOwner& owner, uint32_t id, std::unique_ptr<env::Connection> socket,
             PortKind port);
  // Cancels every open call.
  ~Connection() override;
  void start();

  // ---- answers; a stream that has ended is ignored (see Transport)
  void send(wire::StreamId stream, Chain&& message);
  void finish(wire::StreamId stream, const Status& status);
  void reply(wire::StreamId stream, Chain&& message);
  void reply(wire::StreamId stream, std::string_view message);
  void answer(wire::StreamId stream, const wire::PlainAnswer& answer);
  size_t pending(wire::StreamId stream) const;
  std::optional<std::weak_ptr<const void>> wanted(wire::StreamId stream) const { return large_reads_.wanted(stream); }
  void hold(env::MemoryShare& share) { account_.hold(share); }
  MemoryAccount& account() { return account_; }
  void pause_reading(wire::StreamId stream, bool paused);
  StreamHandler* handler(wire::StreamId stream);
  std::string_view subject(wire::StreamId stream) const { return callers_.subject(stream); }
  Callers& callers() { return callers_; }
  bool has_invalid_token(wire::StreamId stream) const { return callers_.has_invalid_token(stream); }
  node::Requester requester(wire::StreamId stream);
  std::string_view remote() const { return socket_->peer().remote; }
  bool has_tls() const { return socket_->peer().encrypted; }

  // Writes the session's output to the socket.
  void flush();
  // Called regularly while the member makes no progress. Ends the calls that have waited for the member (core G4).
  void end_unserved_calls();
  // Calls StreamHandler::on_access() of all open calls.
  void on_access();
  // Calls StreamHandler::try_out() of all open calls.
  void try_out();
  // Graceful stop: rejects new calls, ends streams and lets unary calls finish.
  void stop();
  // Bytes kept for this connection: output that was not taken, and requests that wait for that.
  size_t backlog() const;

 private:
  struct Call {
    const Method* method = nullptr;
    bool require_leader = false;
    bool is_of_go = false;                   // only set for calls with a handler
    bool inquires_members = false;           // MemberList of `witan status`
    bool has_user_agent = false;             // only set for calls with a handler
    bool has_request = false;                // of a unary call; a second message is ignored
    std::unique_ptr<StreamHandler> handler;  // null for unary calls, and before admit()
    Instant began;
    Instant received;          // the arrival of the last message
    size_t request_bytes = 0;  // counted in unanswered_
    node::RequesterSource source;
  };

  // env::ConnectionHandler
  void on_bytes(std::string_view bytes) override;
  void on_drained() override { flush(); }
  bool on_input_ended() override;
  void on_closed(std::string_view reason) override;

  // wire::GrpcHandler
  void on_call(const wire::GrpcCall& call) override;
  void on_message(wire::StreamId stream, std::string_view message) override;
  void on_large_message(wire::StreamId stream, size_t bytes) override;
  void on_half_close(wire::StreamId stream) override;
  void on_cancel(wire::StreamId stream) override;
  void on_writable(wire::StreamId stream) override;
  void on_ended(uint32_t tag, wire::GrpcStatus status) override {
    service_.counts().ended(tag, status, service_.loop().now());
  }
  wire::PlainCallHandler* plain_call_handler(const wire::PlainRequest& request) override;
  std::optional<wire::PlainAnswer> on_plain_request(const wire::PlainRequest& request) override;
  void on_refused(std::string_view why) override;
  std::string date() const override;
  // MemoryHolder
  Buffers buffers() const override;
  void evict(std::string_view reason) override { on_closed(reason); }

  // True if the client must wait for answers before the connection reads further requests.
  bool has_enough_requests() const;
  // Keeps memory for a large HTTP/1 body from its first bytes until its conversion.
  void reserve_body();
  void resume_large_message(wire::StreamId stream, bool has_memory);
  // Counts new output, and updates the account at once after much output in one turn.
  void count_output(size_t bytes, size_t shared);

  std::optional<Status> refusal(const wire::GrpcCall& call, const Method* method, bool require_leader) const;
  // Identifies the caller of an entry of calls_, and opens the handler or ends the call.
  void admit(wire::StreamId stream, Call& call, const wire::Metadata& metadata);
  // Holds the messages of the call until this member has the newest users, or has failed to get them.
  void admit_after_sync(wire::StreamId stream, std::string token);
  bool is_json(wire::StreamId stream) const;
  size_t unsent() const;
  void send_status(wire::StreamId stream, const Status& status);
  void begin_or_wait(wire::StreamId stream, std::string_view message);
  void begin_read(wire::StreamId stream, std::string_view message);
  void begin_waiting();
  void end(wire::StreamId stream);
  std::vector<int32_t> streams() const;
  void end_streams(const Status& status);
  // Ends a call that its handler has not finished.
  void abort(wire::StreamId stream, const Status& status);
  // The calls for which `matches` holds, in order.
  template <class Filter>
  std::vector<int32_t> calls_where(Filter matches) const;
  // The status that ends a call of a member without progress.
  Status unserved_status(const Call& call) const;
  // A call has failed or was cancelled. Asks the client to leave if the member makes no progress, the likely cause.
  void send_away_if_stalled();
  void touched();
  void begin_close();
  void arm_timer();
  void on_timer();

  Service& service_;
  ConnectionOwner& owner_;
  const uint32_t id_;
  const PortKind port_;
  const Instant accepted_ = service_.loop().now();
  std::unique_ptr<env::Connection> socket_;
  const std::string client_{env::client_of(socket_->peer().remote)};
  Callers callers_{service_.access(), socket_->peer()};
  wire::GrpcServerConnection session_;
  std::unique_ptr<Gateway> gateway_;  // null until the first request below /v3/
  std::unique_ptr<PageCalls> pages_;  // null until the first request for the console
  absl::flat_hash_map<int32_t, Call> calls_;
  LargeReads large_reads_;
  LargeRequests large_requests_{service_.accounts().requests(),
                                [this](wire::StreamId stream, bool granted) { resume_large_message(stream, granted); }};
  InputReservation body_memory_;
  MemoryAccount account_{service_.accounts(), *this, *socket_};
  size_t unanswered_ = 0;        // bytes of the unary calls that wait only for the member
  size_t uncounted_output_ = 0;  // since the last update of account_
  size_t renewal_streams_ = 0;
  // Handlers of ended calls. They are destroyed at the end of the turn, because one of their methods may still be
  // running.
  std::vector<std::unique_ptr<StreamHandler>> ended_;
  Instant received_;         // the arrival of the last bytes
  bool in_turn_ = false;     // flush() runs at the end of this turn
  bool has_failed_ = false;  // see send_away_if_stalled()
  bool is_sent_away_ = false;
  bool paused_ = false;
  bool closing_ = false;
  std::optional<Instant> input_ended_;
  bool gone_ = false;
  env::TimerId timer_ = 0;
  Instant timer_at_ = Instant::never();
  Instant close_by_ = Instant::never();
  Guard guard_;
};

}  // namespace witan::api::etcd
