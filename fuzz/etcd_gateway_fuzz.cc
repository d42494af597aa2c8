// Sends hostile JSON to the gateway of a whole server, over HTTP/1 or HTTP/2. The input is lines: the first byte of a
// line selects a route or an action, and the rest is a body. Checks that there is no crash, that the server still
// answers, and that no state remains after the connection has ended.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "api/etcd/gateway/routes.h"
#include "api/etcd/server.h"
#include "core/node/testing/fake_client.h"
#include "foundation/base/check.h"

namespace witan::api::etcd {
namespace {

// The server's end of a connection. The client reads only when it is told to.
struct Socket final : env::Connection {
  struct Shared {
    env::ConnectionHandler* handler = nullptr;
    std::string unread;
    bool paused = false;
  };

  explicit Socket(Shared& state) : shared(state) {}
  ~Socket() override { shared.handler = nullptr; }
  void start(env::ConnectionHandler& handler) override { shared.handler = &handler; }
  void write(Chain&& bytes) override { shared.unread += bytes.flatten(); }
  size_t unsent() const override { return shared.unread.size(); }
  void pause_reading(bool paused) override { shared.paused = paused; }
  void close_after_flush() override { shared.paused = true; }
  const env::PeerInfo& peer() const override { return info; }

  Shared& shared;
  env::PeerInfo info{.remote = "127.0.0.1:1"};
};

std::string frame(uint8_t type, uint8_t flags, uint8_t stream, std::string_view payload) {
  const std::string head = {0,
                            static_cast<char>(payload.size() >> 8),
                            static_cast<char>(payload.size()),
                            static_cast<char>(type),
                            static_cast<char>(flags),
                            0,
                            0,
                            0,
                            static_cast<char>(stream)};
  return head + std::string(payload);
}

std::string http1_post(std::string_view path, std::string_view body) {
  return fmt::format("POST /v3/{} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{}", path, body.size(), body);
}

class Program {
 public:
  explicit Program(bool is_http2) : is_http2_(is_http2) {
    client_.apply(store::Put{.key = "a", .value = "value"});
    client_.apply(store::LeaseGrant{.id = store::LeaseId(5), .ttl_ms = 60'000});
    server_.accept(std::make_unique<Socket>(first_));
    if (is_http2) send(first_, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, ""));
  }

  void step(uint8_t what, std::string_view body) {
    const auto last = static_cast<uint8_t>(next_stream_ - 2);
    switch (what) {
      case '+': return send(first_, is_http2_ ? frame(0, 0, last, body) : std::string(body));
      case '.': return send(first_, frame(0, 1, last, body));
      case '!': return send(first_, frame(3, 0, last, std::string_view("\0\0\0\10", 4)));
      case '~': return loop_.run_for(seconds(1));
      case '<':
        first_.unread.clear();
        if (first_.handler != nullptr) first_.handler->on_drained();
        return;
      default: return post(gateway_routes()[what % gateway_routes().size()].path, body);
    }
  }

  void finish() {
    loop_.run_for(milliseconds(1));
    if (first_.handler != nullptr) first_.handler->on_closed("the input has ended");
    loop_.run_for(seconds(1));
    CHECK(server_.connections() == 0);
    server_.accept(std::make_unique<Socket>(second_));
    send(second_, http1_post("auth/status", ""));
    loop_.run_for(seconds(1));
    CHECK(second_.unread.starts_with("HTTP/1.1 200"), "{}", second_.unread);
  }

 private:
  static void send(Socket::Shared& socket, const std::string& bytes) {
    if (socket.handler != nullptr && !socket.paused) socket.handler->on_bytes(bytes);
  }

  void post(std::string_view path, std::string_view body) {
    if (!is_http2_) return send(first_, http1_post(path, body));
    // HPACK: the method POST and the scheme http by their numbers, then the path and the authority as texts.
    const std::string head = fmt::format("\x83\x86\x04{:c}/v3/{}\x01\x01h", static_cast<char>(path.size() + 4), path);
    send(first_, frame(1, 4, next_stream_, head) + frame(0, 0, next_stream_, body));
    next_stream_ += 2;
  }

  const bool is_http2_;
  uint8_t next_stream_ = 1;
  Socket::Shared first_;
  Socket::Shared second_;
  node::testing::TestLoop loop_;
  node::testing::FakeClient client_{loop_};
  Server server_{loop_, client_, {.watch_buffer_bytes = 500, .access = {.hash_cost = auth::kMinCost}}, Logger()};
};

void fuzz(std::string_view bytes) {
  Program program(bytes.starts_with('2'));
  for (int steps = 0; bytes.contains('\n') && steps < 40; ++steps) {
    bytes.remove_prefix(bytes.find('\n') + 1);
    const std::string_view line = bytes.substr(0, bytes.find('\n')).substr(0, 4000);
    if (!line.empty()) program.step(static_cast<uint8_t>(line[0]), line.substr(1));
  }
  program.finish();
}

}  // namespace
}  // namespace witan::api::etcd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::api::etcd::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
