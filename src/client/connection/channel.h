// Channel: gRPC calls of a client to a cluster, over one connection to one of its members. The channel connects when a
// call needs a connection, and connects again after the connection broke.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/connection/connector.h"
#include "client/connection/ping_schedule.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/wire/grpc.h"
#include "foundation/wire/grpc_client.h"

namespace witan::client {

// The outcome of a call, as far as the client can know it.
enum class RpcOutcome : uint8_t {
  Answered,  // the server ended the call with a status
  NotSent,   // there was no connection: certainly not executed
  Lost,      // the connection broke or the timeout passed after the call was sent: perhaps executed
};

struct RpcResult {
  RpcOutcome outcome = RpcOutcome::Lost;
  wire::GrpcStatus status = wire::GrpcStatus::Unknown;  // set by the server; only if Answered
  std::string error;                                    // the server's text for the status, or the reason of the client
  std::string message;                                  // the last message of the server
  bool rejected = false;  // NotSent, and TLS fails until a file or a setting changes (Rejections)

  bool ok() const { return outcome == RpcOutcome::Answered && status == wire::GrpcStatus::Ok; }
};

// All calls and callbacks run on the loop. A callback never runs inside the call that started the operation, and must
// not destroy the channel.
class Channel : private Connector::Owner {
 public:
  // `loop` and `network` must outlive the channel. `rng` chooses among the endpoints.
  Channel(env::Loop& loop, env::Network& network, Rng rng);
  // Closes the connection and drops pending callbacks.
  ~Channel() override;
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  using Choice = Connector::Choice;
  // Sets the addresses for the next connection; an existing connection stays. Must be called with at least one address
  // before the first call.
  void set_endpoints(std::vector<env::Address> endpoints, Choice choice = Choice::Random);
  // Lets the channel avoid the addresses that have failed for other clients. `failures` must outlive the channel.
  void share_failures(env::FailedAddresses& failures) { connector_.share_failures(failures); }
  // Enables pings while a call is open. The channel pings a server that was silent for `span`, and closes the
  // connection after another `span` of silence; both sooner if there is another member (PingSchedule). The default 0
  // disables pings. Servers reject intervals below 5 s.
  void set_keep_alive(Duration span) { keep_alive_ = span; }
  // The address of the last connection or attempt. Its host is empty before the first one.
  const env::Address& endpoint() const { return connector_.endpoint(); }
  // Returns `error`, followed by the reason why the channel has no connection, if there is one.
  std::string with_problem(std::string error) const;
  bool connected() const { return connection_ != nullptr; }

  // On a narrow link, an answer waits behind the events that the server has sent before. A new connection would only
  // fetch those events again. is_receiving_since() takes an earlier result of received_bytes(), and tells whether more
  // than pings and progress has arrived since.
  uint64_t received_bytes() const { return received_bytes_; }
  bool is_receiving_since(uint64_t received_bytes) const;
  // Lets the timeout of a sent call begin again if the channel was receiving meanwhile. Only for a client whose
  // calls have no deadline of a user or a lease. The server then learns no deadline.
  void extend_timeouts_while_receiving() { extends_timeouts_ = true; }

  using Headers = wire::GrpcClientConnection::Headers;
  // Sets headers that are added to all later calls and streams. Earlier calls keep their headers, also if unsent.
  void set_common_headers(Headers headers) { common_headers_ = std::move(headers); }

  // Sends a unary call. `done` runs once, after `timeout` at the latest. The server learns the deadline, and the call
  // is cancelled at the deadline and never started afterwards.
  void call(std::string path, std::string request, Duration timeout, Function<void(RpcResult)> done,
            Headers headers = {});

  // Opens a stream, which lives until the server ends it or the connection breaks. `on_end` runs once. `headers` are
  // sent in addition to gRPC's.
  using StreamKey = uint64_t;  // never 0, and never reused
  StreamKey open(std::string path, Function<void(std::string_view)> on_message, Function<void(RpcResult)> on_end,
                 Headers headers = {});
  // Opens a stream on which the client sends only `request`.
  StreamKey open_download(std::string path, std::string request, Function<void(std::string_view)> on_message,
                          Function<void(RpcResult)> on_end);
  // Sends a message on a stream. Has no effect if the stream has ended.
  void send(StreamKey key, std::string message);
  // Resets the stream. Its callbacks are not called afterwards.
  void close(StreamKey key);

  // Closes the current connection, so that the next call chooses an endpoint again. Repeated calls for the same
  // connection have no further effect.
  void reconnect();
  // Like reconnect(), but the unary calls that were sent may finish first. New calls wait for the next connection.
  void leave();
  // True after leave() or the server's GOAWAY, until the connection is closed.
  bool is_leaving() const { return leaves_ || (grpc_ != nullptr && grpc_->goaway_code() >= 0); }
  // Closes the connection and never connects again. Later unary calls end as NotSent, after their timeout at the
  // latest. Later streams never end, so their owner must close() them.
  void shut_down();

 private:
  struct Call {
    std::string path;
    std::string request;              // of a unary call or a download
    std::vector<std::string> queued;  // messages for a stream that is not started yet
    Headers headers;
    Instant deadline = Instant::never();  // of a unary call
    bool unary = true;
    bool download = false;
    wire::StreamId stream{0};  // 0: not started
    Instant sent{};            // when the call was started
    env::TimerId timer = 0;
    Function<void(std::string_view)> on_message;
    Function<void(RpcResult)> done;

    bool started() const { return stream != wire::StreamId(0); }
  };

  StreamKey add(Call call);
  void start(StreamKey key, Call& call);
  void start_timer(StreamKey key, Duration timeout);
  void on_timeout(StreamKey key);
  void end(StreamKey key, RpcResult result);
  std::vector<StreamKey> keys() const;

  void connect();
  void on_connected(std::unique_ptr<env::Connection> connection,
                    std::unique_ptr<wire::GrpcClientConnection> grpc) override;
  void on_not_connected(const std::string& reason, bool is_final) override;
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override;
  // Called when the server violates HTTP/2 or gRPC, before the connection is closed.
  virtual void on_protocol_error() {}
  void deliver_all();
  void deliver(StreamKey key);
  void flush();
  // Lets check_connection() run at `when` at the latest.
  void check_connection_by(Instant when);
  PingSchedule::OpenCalls open_calls() const;
  void check_connection();
  void disconnect_if_finished();
  void disconnect(const std::string& reason);
  // Drops the connection or the attempt to connect, without ending calls.
  void drop_connection();

  env::Loop& loop_;
  Connector connector_;
  Headers common_headers_;
  std::unique_ptr<wire::GrpcClientConnection> grpc_;  // exists as long as connection_
  std::unique_ptr<env::Connection> connection_;
  bool leaves_ = false;  // leave() was called for connection_
  bool shut_down_ = false;
  bool extends_timeouts_ = false;
  uint64_t received_bytes_ = 0;  // over all connections
  Duration keep_alive_{};
  PingSchedule pings_;
  env::TimerId keep_alive_timer_ = 0;      // runs as long as the connection exists
  Instant next_check_ = Instant::never();  // when that timer is due
  uint64_t attempt_ = 0;                   // changes with each attempt to connect, and with the end of a connection
  std::map<StreamKey, Call> calls_;
  std::map<wire::StreamId, StreamKey> started_;  // the calls that use the connection
  StreamKey last_key_ = 0;
  Guard guard_;
};

}  // namespace witan::client
