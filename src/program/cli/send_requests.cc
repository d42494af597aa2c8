#include "program/cli/send_requests.h"

#include <chrono>
#include <memory>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/env/shared_name.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"

namespace witan::cli {
namespace {

// Sends the requests to one server and collects the answers.
class ServerConnection final : private env::ConnectionHandler {
 public:
  ServerConnection(env::Loop& loop, const std::vector<ServerRequest>& requests, Function<void()> on_end)
      : loop_(loop), requests_(requests), on_end_(std::move(on_end)) {}

  void start(Result<std::unique_ptr<env::Connection>> connected) {
    reply_.is_refused = !connected && connected.error().code == Code::Refused;
    if (!connected) return end(connected.error().message);
    socket_ = std::move(*connected);
    reply_.remote = socket_->peer().remote;
    reply_.certified_names = socket_->peer().identities;
    reply_.sent = loop_.wall();
    reply_.received.resize(requests_.size());
    if (!socket_->peer().encrypted) send_operator_mark();
    for (const ServerRequest& request : requests_) {
      if (request.http) {
        wire::GrpcClientConnection::Headers headers = request.headers;
        headers.emplace_back(":method", request.message.empty() ? "GET" : "POST");
        headers.emplace_back("content-type", request.message.empty() ? "text/plain" : "application/json");
        streams_.push_back(client_.start(request.path, headers));
        if (!request.message.empty()) client_.send_raw(streams_.back(), request.message);
        client_.half_close(streams_.back());
      } else {
        streams_.push_back(client_.call(request.path, request.message, request.headers));
      }
    }
    socket_->start(*this);
    flush();
  }

  // Returns the reply. Called after the loop has stopped: all servers have answered, or the timeout has passed.
  ServerReply take(Duration timeout) {
    if (!done_) reply_.error = fmt::format("no answer within {:g} s", std::chrono::duration<double>(timeout).count());
    for (const wire::StreamId stream : streams_) reply_.answers.push_back(client_.answer(stream));
    return std::move(reply_);
  }

 private:
  void on_bytes(std::string_view bytes) override {
    if (done_) return;
    if (bytes.starts_with("HTTP/1.0 400") && bytes.contains("needs TLS")) {
      return end(env::tls_rejection("the port needs TLS", "use a context, or https://"));
    }
    if (!client_.on_bytes(bytes)) return end("the server does not use gRPC");
    flush();
    bool complete = true;
    for (size_t i = 0; i < streams_.size(); ++i) {
      if (!client_.answer(streams_[i]).closed) {
        complete = false;
      } else if (reply_.received[i] == WallTime()) {
        reply_.received[i] = loop_.wall();
      }
    }
    if (complete) end("");
  }
  void on_closed(std::string_view reason) override { end(fmt::format("the connection ended: {}", reason)); }

  // The mark is the payload of a PING frame (RFC 9113, 6.7), directly after the preface.
  void send_operator_mark() {
    static_assert(os::kOperatorMark.size() == 8);
    flush();
    Chain ping;
    ping.append(std::string_view("\0\0\x08\x06\0\0\0\0\0", 9));
    ping.append(os::kOperatorMark);
    socket_->write(std::move(ping));
  }

  void flush() {
    Chain out;
    out.append(client_.take_output());
    socket_->write(std::move(out));
  }

  void end(std::string error) {
    if (std::exchange(done_, true)) return;
    reply_.error = std::move(error);
    on_end_();
  }

  env::Loop& loop_;
  const std::vector<ServerRequest>& requests_;
  Function<void()> on_end_;
  wire::GrpcClientConnection client_;
  std::unique_ptr<env::Connection> socket_;
  std::vector<wire::StreamId> streams_;
  ServerReply reply_;
  bool done_ = false;
};

}  // namespace

std::vector<ServerReply> send_requests(RequestLoop on, const std::vector<env::Address>& servers,
                                       const std::vector<ServerRequest>& requests, Duration timeout) {
  if (servers.empty()) return {};
  env::Loop& loop = on.loop;
  size_t running = servers.size();
  std::vector<std::unique_ptr<ServerConnection>> connections;
  for (size_t i = 0; i < servers.size(); ++i) {
    connections.push_back(std::make_unique<ServerConnection>(loop, requests, [&] {
      if (--running == 0) on.stop();
    }));
  }
  loop.post([&] {
    for (size_t i = 0; i < servers.size(); ++i) {
      on.connect(servers[i],
                 [connection = connections[i].get()](auto connected) { connection->start(std::move(connected)); });
    }
    loop.call_at(loop.now() + timeout, [&] { on.stop(); });
  });
  on.run();
  std::vector<ServerReply> replies;
  for (const auto& connection : connections) replies.push_back(connection->take(timeout));
  return replies;
}

std::vector<ServerReply> SystemSender::send(const std::vector<env::Address>& servers,
                                            const std::vector<ServerRequest>& requests, Duration timeout) {
  os::Network network({.drops_undelivered = true});
  os::Loop loop("requests");
  const auto connect = [&](const env::Address& server, RequestLoop::Connected done) {
    env::Address& machine = machines_.try_emplace(server.text() + ' ' + server.preferred, server).first->second;
    tls_.connect(network, loop, machine, timeout, [&machine, done = std::move(done)](auto made) mutable {
      if (made) machine = env::at_same_machine(machine, (*made)->peer());
      done(std::move(made));
    });
  };
  std::vector<ServerReply> replies =
      send_requests({loop, connect, [&] { loop.run(); }, [&] { loop.stop(); }}, servers, requests, timeout);
  for (size_t i = 0; i < replies.size(); ++i) {
    const ServerReply& reply = replies[i];
    const bool is_served =
        reply.error.empty() && !reply.answers.empty() && reply.answers.front().status() == wire::GrpcStatus::Ok;
    if (!is_served) machines_.erase(servers[i].text() + ' ' + servers[i].preferred);
  }
  return replies;
}

std::vector<std::string> SystemSender::probe(const std::vector<env::Address>& addresses, Duration timeout) {
  std::vector<std::string> errors(addresses.size());
  if (addresses.empty()) return errors;
  os::Network network({.drops_undelivered = true});
  os::Loop loop("probes");
  size_t running = addresses.size();
  loop.post([&] {
    for (size_t i = 0; i < addresses.size(); ++i) {
      network.connect(loop, addresses[i], timeout, [&, i](const Result<std::unique_ptr<env::Connection>>& made) {
        if (!made) errors[i] = made.error().message;
        if (--running == 0) loop.stop();
      });
    }
  });
  loop.run();
  return errors;
}

Instant SystemSender::now() const { return os::boot_now(); }

void SystemSender::pause(Duration span) {
  os::Loop loop("pause");
  loop.post([&] { loop.call_at(loop.now() + span, [&] { loop.stop(); }); });
  loop.run();
}

}  // namespace witan::cli
