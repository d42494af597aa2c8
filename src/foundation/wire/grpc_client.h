// GrpcClientConnection: the client's end of a gRPC connection. Does no I/O, but takes received bytes and returns bytes
// to send. `witan status`, the simulator, tests and benchmarks use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/wire/grpc.h"

namespace witan::wire {

// Everything that was received for one call.
struct GrpcAnswer {
  std::vector<std::string> messages;
  std::string body;                             // of a response that is not gRPC
  std::map<std::string, std::string> headers;   // initial headers, pseudo-headers included
  std::map<std::string, std::string> trailers;  // a Trailers-Only response has them in `headers`
  bool closed = false;
  uint32_t reset_code = 0;  // HTTP/2 error code with which the stream was closed
  bool too_large = false;   // the call exceeded GrpcClientOptions::max_answer, so the answer is incomplete

  // Returns the grpc-status; Unknown if there is none.
  GrpcStatus status() const;
  // Returns the decoded grpc-message.
  std::string message() const;
};

struct GrpcClientOptions {
  uint32_t stream_window = 1u << 20;
  uint32_t connection_window = 8u << 20;
  bool auto_window_update = true;  // false: only credit() returns flow-control windows
  bool keep_messages = true;       // false: messages are counted, not kept
  bool keep_headers = true;        // false: only grpc-status and grpc-message are kept
  size_t max_answer = SIZE_MAX;    // bytes of the headers and messages of one call. A call with more is reset
};

class GrpcClientConnection {
 public:
  explicit GrpcClientConnection(const GrpcClientOptions& options = {});
  ~GrpcClientConnection();
  GrpcClientConnection(const GrpcClientConnection&) = delete;
  GrpcClientConnection& operator=(const GrpcClientConnection&) = delete;

  using Headers = std::vector<std::pair<std::string, std::string>>;
  // Opens a call. `extra` is added to gRPC's headers; an extra header replaces gRPC's header of the same name.
  StreamId start(std::string_view path, const Headers& extra = {});
  void send(StreamId stream, std::string_view message);
  // Sends bytes without a gRPC prefix, so that tests can send invalid messages.
  void send_raw(StreamId stream, std::string_view bytes);
  void half_close(StreamId stream);
  void reset(StreamId stream, uint32_t error_code = 8 /* CANCEL */);
  // Opens a call, sends one message and half-closes the stream.
  StreamId call(std::string_view path, std::string_view message, const Headers& extra = {});
  void ping();
  // Returns the flow-control windows of `bytes` received on a stream (see auto_window_update).
  void credit(StreamId stream, size_t bytes);

  // Takes bytes from the server. False if the server violated the protocol.
  bool on_bytes(std::string_view bytes);
  std::string take_output();

  // Returns what a call has received. The answer stays after the end of the call, until forget().
  const GrpcAnswer& answer(StreamId stream) const;
  // Returns the calls that have received messages or ended since the last call of this function, in this order.
  std::vector<StreamId> take_changed();
  void forget(StreamId stream);
  // Returns the messages since the last call, and removes them from the answer. For streams that live long.
  std::vector<std::string> take_messages(StreamId stream);
  // Resets an open call. Its answer must not be used any more.
  void abandon(StreamId stream);
  size_t pings_answered() const;
  // Error code and debug text of the last GOAWAY; -1 if there was none.
  int64_t goaway_code() const;
  std::string_view goaway_text() const;

 private:
  class Session;
  std::unique_ptr<Session> session_;
};

}  // namespace witan::wire
