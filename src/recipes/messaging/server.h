// Server: accepts the calls to one member, and passes them to the application (rules G3 and G4).
// The numbered rules are in docs/internals/guarantees/messages.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/btree_map.h>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"
#include "foundation/wire/grpc.h"
#include "recipes/messaging/format.h"

namespace witan::messaging {

struct ServerOptions {
  std::string group;
  std::string id;
  // Bytes of the unanswered calls of one queue. Further calls are refused, but an empty queue accepts any call.
  size_t queue_bytes = size_t{16} << 20;
  size_t max_connections = 10'000;  // further ones are closed at once
  // Bytes of incomplete requests and unsent replies on all connections. Above it, a connection that grows is closed.
  size_t max_buffered = size_t{256} << 20;
};

// All calls and callbacks run on the loop. Callbacks must not destroy the server.
class Server {
 public:
  struct Incoming {
    uint64_t id = 0;
    size_t queue = 0;
    const CallRequest& request;  // valid during on_call
    Instant deadline;
  };
  struct Handlers {
    // Returns the queue of a method; nothing if the method is unknown.
    Function<std::optional<size_t>(std::string_view method)> queue_of;
    // The application must call answer() after this callback. Returns a task that runs if the caller stops waiting
    // before that.
    Function<Task(const Incoming&)> on_call;
  };

  // `loop` must outlive the server. The destructor closes the connections.
  Server(env::Loop& loop, ServerOptions options, Handlers handlers);
  ~Server();

  void accept(std::unique_ptr<env::Connection> connection);
  // Accepts calls from now on. Earlier calls are refused, because another program may still have the id.
  void open() { open_ = true; }
  // Ends a call. The fate must be Ran or NotRun. A reply above kMaxBody becomes an error.
  void answer(uint64_t id, const Outcome& outcome);
  // Asks the callers to close their connections. Calls `done` when all calls are answered and all connections closed.
  // `done` may destroy the server.
  void drain(Task done);

 private:
  class Connection;
  struct Call {
    uint64_t connection = 0;
    wire::StreamId stream{0};
    size_t queue = 0;
    size_t bytes = 0;
    Task on_cancel;
  };

  // Returns the id of the call, or the reason to refuse it.
  Result<uint64_t> admit(uint64_t connection, wire::StreamId stream, std::string_view message, Instant deadline);
  void cancel(uint64_t id);
  void remove(uint64_t connection);
  void check_drained();

  env::Loop& loop_;
  const ServerOptions options_;
  Handlers handlers_;
  bool open_ = false;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
  uint64_t last_connection_ = 0;
  size_t buffered_ = 0;                    // by all connections
  absl::btree_map<uint64_t, Call> calls_;  // until answer(), also after a cancellation
  uint64_t last_call_ = 0;
  std::map<size_t, size_t> queued_;  // by queue: the bytes of its calls
  Task drained_;                     // set from drain() until it runs
  env::Timer drain_timer_;
};

}  // namespace witan::messaging
