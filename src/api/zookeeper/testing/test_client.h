// TestClient: the client end of a fake socket, for this module's tests and fuzzers. It sends and receives encoded
// packets.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/zookeeper/reply_codec.h"
#include "api/zookeeper/server.h"
#include "core/node/testing/fake_client.h"
#include "foundation/base/chain.h"
#include "foundation/env/network.h"
#include "foundation/env/testing/fake_socket.h"

namespace witan::api::zookeeper::testing {

using env::testing::Wire;
using node::testing::FakeClient;
using node::testing::TestLoop;

// Builds the bytes of a record field by field.
class Record {
 public:
  Record& i32(int32_t v);
  Record& i64(int64_t v);
  Record& boolean(bool v);
  Record& text(std::string_view v);
  Record& null() { return i32(-1); }
  Record& texts(const std::vector<std::string>& v);
  // One entry of an ACL, without the length of the ACL.
  Record& acl(int32_t permissions, std::string_view scheme, std::string_view id);
  Record& open_acl() { return i32(1).acl(kPermAll, "world", "anyone"); }
  Record& bytes(std::string_view v);
  const std::string& done() const { return bytes_; }

 private:
  std::string bytes_;
};

std::string with_length(std::string_view payload);
std::string connect_packet(int64_t session, std::string_view password, int32_t timeout_ms, int64_t last_zxid,
                           std::optional<bool> read_only);
std::string request_packet(int32_t xid, OpCode op, std::string_view body);

struct Packet {
  int32_t xid = 0;
  int64_t zxid = 0;
  int32_t error = 0;
  std::string body;
};

class TestClient {
 public:
  TestClient(TestLoop& loop, Server& server, std::string remote = "127.0.0.1:4711");
  // `accept` receives the server's end of the connection.
  TestClient(TestLoop& loop, Function<void(std::unique_ptr<env::Connection>)> accept,
             std::string remote = "127.0.0.1:4711");
  ~TestClient();

  // ---- bytes
  void write(std::string bytes);  // queues bytes; pump() delivers them
  void pump();                    // moves bytes in both directions until none are left, and runs due timers
  void end_input();               // closes the client's sending side; the client still receives
  void disconnect();
  bool closed() const { return closed_; }
  std::string take_bytes();  // the received bytes, without decoding them
  void stick(bool stuck) { wire_->stuck = stuck; }
  bool paused() const { return wire_->paused; }
  size_t waiting() const { return wire_->to_client.size(); }

  // ---- packets
  // Sends a connect request. Returns the response without its length; empty: there was none.
  std::string connect(int64_t session = 0, std::string_view password = {}, int32_t timeout_ms = 10'000,
                      int64_t last_zxid = 0);
  std::string connect_with(const std::string& packet);
  int64_t session = 0;  // from the last connect response
  std::string password;
  // Queues a request and returns its xid.
  int32_t send(OpCode op, const Record& body = {});
  int32_t send(int32_t xid, OpCode op, const Record& body = {});
  // Returns the received packets in order, including notifications.
  std::vector<Packet> take();
  // Sends a request, pumps and returns the reply. Other packets are appended to `events`.
  Packet call(OpCode op, const Record& body = {});
  std::vector<Packet> events;
  // Pumps; returns and removes all events, formatted by event_text().
  std::vector<std::string> take_events();

 private:
  std::optional<std::string> next_packet();

  TestLoop& loop_;
  std::shared_ptr<Wire> wire_;
  std::string to_server_;
  std::string received_;
  int32_t last_xid_ = 0;
  bool closed_ = false;
};

// "1 /path" for an event (type and path), "answer 7" for a reply (xid).
std::string event_text(const Packet& packet);

}  // namespace witan::api::zookeeper::testing
