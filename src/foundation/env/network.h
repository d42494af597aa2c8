// Byte-stream connections. A connection belongs to one loop, on which its calls and callbacks run.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/chain.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/loop.h"

namespace witan::env {

// The remote end of a connection, for limits, logs and authentication (core M4).
struct PeerInfo {
  std::string remote;                   // "127.0.0.1:4711"
  std::vector<std::string> identities;  // names in a verified TLS certificate; empty without one
  std::string alpn;                     // negotiated protocol; empty without TLS
  std::string common_name{};            // in the subject of that certificate
  std::string subject{};                // as in RFC 2253: "CN=alice,O=example"
  bool encrypted = false;
  bool is_guest = false;       // has neither a certificate nor the cluster key, on a peer port with TLS
  std::string java_subject{};  // `subject` as Java spells it
};

// Callbacks of a connection. None of them runs inside a call to the connection.
class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  virtual void on_bytes(std::string_view bytes) = 0;  // valid during the call
  // Called when unsent() has fallen to the low-water mark after it had exceeded the mark.
  virtual void on_drained() {}
  // Called when the peer has closed its sending side; the peer may still read. If the handler returns true, it will
  // write more and then call close_after_flush(). If it returns false, pending bytes are sent and on_closed follows.
  // Not called if the connection broke, or is known to be closed in both directions.
  virtual bool on_input_ended() { return false; }
  // The connection has ended; no callback follows. `reason` is for logs: "closed by peer", "connection reset".
  virtual void on_closed(std::string_view reason) = 0;
};

class Connection {
 public:
  // Closes without flushing. No callback follows.
  virtual ~Connection() = default;
  // Starts reading. The handler must outlive the connection or the call to on_closed.
  virtual void start(ConnectionHandler& handler) = 0;
  // Queues all of `bytes`. Everything written in one turn of the loop is sent together.
  virtual void write(Chain&& bytes) = 0;
  virtual size_t unsent() const = 0;
  // Stops or resumes on_bytes, to hold back a peer that sends faster than the handler works.
  virtual void pause_reading(bool paused) = 0;
  // Sends what was written, then closes; on_closed follows.
  virtual void close_after_flush() = 0;
  // Sends what was written, then closes only the sending side. Later writes are dropped. The connection stays open
  // until close_after_flush(). A connection that cannot be half open closes both sides.
  virtual void close_output() { close_after_flush(); }
  virtual const PeerInfo& peer() const = 0;
};

class Listener {
 public:
  virtual ~Listener() = default;  // stops accepting
  virtual Address local() const = 0;
};

// A loop that receives accepted connections.
struct AcceptTarget {
  Loop* loop = nullptr;
  Function<void(std::unique_ptr<Connection>)> on_accept;  // called on `loop`
};

class Network {
 public:
  virtual ~Network() = default;
  // Accepts connections and gives them to the targets in turn. Errors: Io, naming the address and what to do.
  virtual Result<std::unique_ptr<Listener>> listen(const Address& address, std::vector<AcceptTarget> targets) = 0;
  // Connects to `address` and calls `done` on `loop` exactly once, with a connection that belongs to `loop`. Called on
  // that loop only. Error Refused: no process listens there.
  virtual void connect(Loop& loop, const Address& address, Duration timeout,
                       Function<void(Result<std::unique_ptr<Connection>>)> done) = 0;
};

}  // namespace witan::env
