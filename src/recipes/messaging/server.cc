#include "recipes/messaging/server.h"

#include <utility>

#include <absl/container/btree_map.h>
#include <fmt/format.h>

#include "foundation/base/chain.h"
#include "foundation/base/check.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/wire/grpc_server.h"

namespace witan::messaging {
namespace {

// After the last answer of a drain: the time for callers to read their replies and close their connections.
constexpr Duration kDrainLinger = seconds(3);
constexpr size_t kSocketHighWater = size_t{256} << 10;  // unsent bytes above which replies wait for the socket

wire::GrpcServerOptions grpc_options() {
  wire::GrpcServerOptions options;
  options.max_message = kMaxMessage;
  options.handshake_timeout = seconds(10);
  // Frees the calls and the connection of a machine that has vanished.
  options.ping_after_idle = seconds(120);
  options.min_client_ping = seconds(1);
  // A caller resets each call that times out, and calls may have short deadlines. The queues bound the wasted work.
  options.reset_burst = options.reset_rate = 1'000'000;
  return options;
}

}  // namespace

class Server::Connection final : private env::ConnectionHandler, private wire::GrpcHandler {
 public:
  Connection(Server& server, uint64_t id, std::unique_ptr<env::Connection> socket)
      : server_(server), id_(id), socket_(std::move(socket)), grpc_(grpc_options(), *this, now()), timer_(server.loop_),
        flush_(server.loop_, [this] { flush(); }) {
    socket_->start(*this);
    flush_.schedule();
  }
  ~Connection() override { server_.buffered_ -= buffered_; }

  // May destroy the connection.
  void answer(wire::StreamId stream, const Outcome& outcome) {
    if (streams_.erase(stream) == 0) return;
    if (!outcome.result) {
      finish(stream, status_of(outcome.fate, outcome.result.error()));
    } else if (const Result<> fits = check_size("reply", outcome.result->size(), kMaxBody); !fits) {
      finish(stream, status_of(Fate::Ran, {Code::Unknown, fits.error().message}));
    } else {
      grpc_.reply(stream, Chain(encode(CallReply{*outcome.result})));
    }
    // The last answer need not wait for others, which saves a turn of the loop.
    streams_.empty() ? flush() : flush_.schedule();
  }

  void go_away() {
    grpc_.go_away(now());
    flush_.schedule();
  }

 private:
  struct Stream {
    Instant deadline;
    uint64_t call = 0;  // 0 until the request has arrived
  };

  Instant now() const { return server_.loop_.now(); }
  void finish(wire::StreamId stream, const Status& status) { grpc_.finish(stream, status.code, status.message); }
  void refuse(wire::StreamId stream, const Error& error) {
    streams_.erase(stream);
    finish(stream, status_of(Fate::NotRun, error));
  }

  // ---- The socket. Each of these functions may destroy the connection
  void on_bytes(std::string_view bytes) override {
    grpc_.on_bytes(now(), bytes);
    flush();
  }
  void on_drained() override { flush(); }
  void on_closed(std::string_view) override { close(); }

  void flush() {
    if (closing_) return;
    while (grpc_.wants_write() && (socket_->unsent() < kSocketHighWater || grpc_.wants_close())) {
      Chain bytes = grpc_.take_output();
      if (bytes.empty()) break;
      socket_->write(std::move(bytes));
    }
    const size_t before = std::exchange(buffered_, grpc_.memory());
    server_.buffered_ += buffered_ - before;  // unsigned: the sum is right even if the buffers shrank
    if (buffered_ > before && server_.buffered_ > server_.options_.max_buffered) return close();
    if (grpc_.wants_close()) {
      closing_ = true;
      return socket_->close_after_flush();
    }
    socket_->pause_reading(!grpc_.wants_read());
    arm();
  }

  // The timer moves only to an earlier time, so that most calls do not set it.
  void arm() {
    const Instant next = grpc_.next_deadline();
    if (next >= armed_) return;
    armed_ = next;
    timer_.start(next - now(), [this] {
      armed_ = Instant::never();
      grpc_.on_timer(now());
      flush();
    });
  }

  void close() {
    grpc_.on_disconnect();
    server_.remove(id_);
  }

  // ---- gRPC
  void on_call(const wire::GrpcCall& call) override {
    if (call.path != kCallPath) {
      return finish(call.stream, {wire::GrpcStatus::Unimplemented, fmt::format("this port serves only {}", kCallPath)});
    }
    streams_.emplace_hint(streams_.end(), call.stream, Stream{.deadline = call.deadline});
  }
  void on_message(wire::StreamId id, std::string_view message) override {
    Stream& stream = streams_.at(id);
    if (stream.call != 0) return;  // a unary call has one request
    const Result<uint64_t> call = server_.admit(id_, id, message, stream.deadline);
    if (!call) return refuse(id, call.error());
    stream.call = *call;
  }
  void on_half_close(wire::StreamId id) override {
    if (streams_.at(id).call == 0) refuse(id, {Code::Invalid, "the call has no request"});
  }
  void on_cancel(wire::StreamId id) override {
    const auto node = streams_.extract(id);
    if (!node.empty() && node.mapped().call != 0) server_.cancel(node.mapped().call);
  }

  Server& server_;
  const uint64_t id_;
  const std::unique_ptr<env::Connection> socket_;
  wire::GrpcServerConnection grpc_;
  absl::btree_map<wire::StreamId, Stream> streams_;  // the calls that have not ended
  size_t buffered_ = 0;                              // its share of Server::buffered_
  bool closing_ = false;
  Instant armed_ = Instant::never();
  env::Timer timer_;
  env::OncePerTurn flush_;
};

Server::Server(env::Loop& loop, ServerOptions options, Handlers handlers)
    : loop_(loop), options_(std::move(options)), handlers_(std::move(handlers)), drain_timer_(loop) {}

Server::~Server() { connections_.clear(); }

void Server::accept(std::unique_ptr<env::Connection> connection) {
  if (drained_ || connections_.size() >= options_.max_connections) return;
  const uint64_t id = ++last_connection_;
  connections_.emplace(id, std::make_unique<Connection>(*this, id, std::move(connection)));
}

void Server::remove(uint64_t connection) {
  connections_.erase(connection);
  check_drained();
}

Result<uint64_t> Server::admit(uint64_t connection, wire::StreamId stream, std::string_view message, Instant deadline) {
  CallRequest request;
  if (!decode(message, request)) return fail(Code::Invalid, "the request does not follow messaging.proto");
  if (request.group != options_.group || request.to != options_.id) {
    return fail(Code::Unavailable, fmt::format("its port belongs to the member {} of {}", options_.id, options_.group));
  }
  if (!open_) return fail(Code::Unavailable, "it has not joined yet");
  TRY(check_name("method", request.method));
  if (!request.sender.empty()) TRY(check_name("sender", request.sender));
  TRY(check_size("body", request.body.size(), kMaxBody));
  const std::optional<size_t> queue = handlers_.queue_of(request.method);
  if (!queue) return fail(Code::NotFound, fmt::format("it has no method {}", request.method));
  const size_t bytes = request.body.size() + kOverhead;
  size_t& queued = queued_[*queue];
  if (queued > 0 && queued + bytes > options_.queue_bytes) {
    return fail(Code::Exhausted,
                fmt::format("it is overloaded with {} bytes of unanswered calls of {}; try again later", queued,
                            request.method));
  }
  queued += bytes;
  const uint64_t id = ++last_call_;
  Task on_cancel = handlers_.on_call({.id = id, .queue = *queue, .request = request, .deadline = deadline});
  calls_.emplace_hint(calls_.end(), id, Call{connection, stream, *queue, bytes, std::move(on_cancel)});
  return id;
}

void Server::cancel(uint64_t id) {
  if (Task on_cancel = std::move(calls_.at(id).on_cancel)) on_cancel();
}

void Server::answer(uint64_t id, const Outcome& outcome) {
  const auto node = calls_.extract(id);
  CHECK(!node.empty(), "the call {} is answered twice", id);
  const Call& call = node.mapped();
  queued_[call.queue] -= call.bytes;
  if (const auto found = connections_.find(call.connection); found != connections_.end()) {
    found->second->answer(call.stream, outcome);
  }
  check_drained();
}

void Server::drain(Task done) {
  CHECK(done && !drained_, "a server drains once");
  drained_ = std::move(done);
  for (const auto& [id, connection] : connections_) connection->go_away();
  check_drained();
}

void Server::check_drained() {
  if (!drained_ || !calls_.empty()) return;
  drain_timer_.start(connections_.empty() ? Duration::zero() : kDrainLinger, [this] {
    if (!calls_.empty()) return;  // answer() checks again
    connections_.clear();
    std::exchange(drained_, nullptr)();
  });
}

}  // namespace witan::messaging
