// GrpcServerConnection: the server's end of a gRPC connection. nghttp2 implements HTTP/2; gRPC's frames, deadlines and
// statuses are implemented here. The connection does no I/O and reads no clock. The owner of the socket passes received
// bytes and the time, and sends the output.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/chain.h"
#include "foundation/base/time.h"
#include "foundation/wire/grpc.h"

namespace witan::wire {

// A call as its headers describe it. The views are valid during on_call only.
struct GrpcCall {
  StreamId stream;
  std::string_view path;  // "/etcdserverpb.KV/Range"
  std::string_view authority;
  const Metadata& metadata;
  Instant deadline;  // from grpc-timeout, enforced by the connection; Instant::never() without one
  uint32_t& tag;     // the handler may set it, so that on_ended reports the end of the call
};

// A request over HTTP/1 or HTTP/2 that is not gRPC. The views are valid during the callback only.
struct PlainRequest {
  StreamId stream;
  std::string_view method;
  std::string_view path;          // with the query
  std::string_view content_type;  // over HTTP/2 only
  Metadata headers{};
};
struct PlainAnswer {
  int status = 415;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body = "this port speaks gRPC\n";  // not sent in response to HEAD
  std::string allow;                             // value of the Allow header, for status 405; empty: no such header
  bool continues = false;  // only for a plain call and status 200: send_message() adds to the body, finish() ends it
  std::vector<std::pair<std::string, std::string>> headers{};  // further ones, in lower case; not with `continues`
};

// Callbacks for plain calls: requests that are not gRPC, but have a body and may have an endless response. The rules
// are those of GrpcHandler; a complete answer_plain() also ends the stream. Over HTTP/1, the whole body arrives at
// once, and pause_reading() has no effect.
class PlainCallHandler {
 public:
  virtual ~PlainCallHandler() = default;

  virtual void on_call(const PlainRequest& request) = 0;
  virtual void on_body(StreamId stream, std::string_view bytes) = 0;
  virtual void on_body_end(StreamId stream) = 0;
  virtual void on_cancel(StreamId stream) = 0;
  virtual void on_writable(StreamId stream) = 0;
};

// Callbacks of a connection, called inside on_bytes, on_timer, take_output and on_disconnect, but never inside the
// calls for a stream. A callback may make calls for a stream, but must not destroy the connection nor call those four
// functions. For each stream: first on_call, then any number of on_message, then at most one on_half_close, and at last
// at most one on_cancel. A stream ends by finish() or by on_cancel, whichever is first; no callback follows.
class GrpcHandler {
 public:
  virtual ~GrpcHandler() = default;

  virtual void on_call(const GrpcCall& call) = 0;
  // One complete message without its five-byte prefix, valid during the call.
  virtual void on_message(StreamId stream, std::string_view message) = 0;
  // A message above GrpcServerOptions::large_message has begun. If the handler pauses the stream, the client cannot
  // send the rest of the stream's first such message.
  virtual void on_large_message(StreamId /*stream*/, size_t /*bytes*/) {}
  // The client will send no more messages.
  virtual void on_half_close(StreamId stream) = 0;
  // The client reset the stream, its deadline passed, a message was too large, or the connection was lost.
  virtual void on_cancel(StreamId stream) = 0;
  // The stream's pending_bytes() have fallen to GrpcServerOptions::low_water again, so the handler can send more.
  virtual void on_writable(StreamId stream) { (void)stream; }
  // A call that on_call gave a tag has ended: with the status passed to finish(), or with the one that the client sees.
  // Called once for each such call, perhaps inside a call for a stream, so the handler must only count.
  virtual void on_ended(uint32_t tag, GrpcStatus status) { (void)tag, (void)status; }
  // A request over HTTP/1, or over HTTP/2 without gRPC's content type. Return a handler to make it a plain call. That
  // handler must outlive the connection.
  virtual PlainCallHandler* plain_call_handler(const PlainRequest& /*request*/) { return nullptr; }
  // Any other such request. Its body is discarded. Return nothing to answer later with answer_plain().
  virtual std::optional<PlainAnswer> on_plain_request(const PlainRequest& request) {
    (void)request;
    return PlainAnswer();
  }
  // The connection has refused a request or a frame by itself. `why` has no text of the client. The handler must only
  // log.
  virtual void on_refused(std::string_view /*why*/) {}
  // The Date header of a plain answer that is sent now; empty: no such header.
  virtual std::string date() const { return {}; }
};

struct GrpcServerOptions {
  size_t max_message = size_t{2} << 20;      // a larger message fails its call with ResourceExhausted
  size_t max_http1_body = size_t{64} << 10;  // a larger body gets status 413
  uint32_t max_streams = 10'000;             // concurrent streams, announced to the client; further ones are refused
  uint32_t stream_window = 1u << 20;         // bytes that a client may send ahead on one stream
  uint32_t connection_window = 8u << 20;     // bytes that a client may send ahead on all streams together
  // If not 0, the window of a stream until the handler has accepted a larger message. At least 65,535.
  uint32_t large_message = 0;
  // Size of a header list: names + values + 32 for each header. Announced to the client. A larger list fails its
  // stream, and a list of more than nine frames fails the connection.
  size_t max_header_list = size_t{64} << 10;
  // Bytes of incomplete or unread messages on all streams. A stream that would exceed it fails with ResourceExhausted.
  size_t max_unfinished = size_t{64} << 20;
  // Queued output. Above it, messages of the client are held back until half of the limit is sent.
  size_t max_queued = size_t{16} << 20;
  size_t low_water = size_t{64} << 10;              // see GrpcHandler::on_writable
  Duration handshake_timeout = seconds(120);        // for HTTP/2's preface and SETTINGS, or the first HTTP/1 request
  Duration http1_idle = seconds(90);                // from a response over HTTP/1 to the end of the next request
  Duration ping_after_idle = seconds(2 * 60 * 60);  // a client that is silent for so long gets a keep-alive ping
  Duration ping_timeout = seconds(20);              // the connection closes if nothing arrives within it after a ping
  // Least time between pings of a client, two hours while no stream is open. A client that pings more often is
  // disconnected with too_many_pings.
  Duration min_client_ping = seconds(5);
  // Streams that a client may reset within 100 ms of opening them: in a burst, and a second in the long run
  // (CVE-2023-44487).
  uint32_t reset_burst = 1000;
  uint32_t reset_rate = 200;
};

// Usage: pass received bytes to on_bytes(). Then, and after any call for a stream, send what take_output() returns.
// Close the socket when wants_close(). After any call, set a timer to next_deadline(). All calls on one thread.
class GrpcServerConnection {
 public:
  // `handler` must outlive the connection.
  GrpcServerConnection(const GrpcServerOptions& options, GrpcHandler& handler, Instant now);
  // Does not call the handler.
  ~GrpcServerConnection();
  GrpcServerConnection(const GrpcServerConnection&) = delete;
  GrpcServerConnection& operator=(const GrpcServerConnection&) = delete;

  // ---- calls of the socket's owner
  // Takes bytes from the client, in pieces of any size. A protocol error leads to a GOAWAY in the output and to
  // wants_close(). Bytes that arrive while the connection closes are ignored.
  void on_bytes(Instant now, std::string_view bytes);
  // Handles deadlines of calls, keep-alive and the handshake. May be called early or late.
  void on_timer(Instant now);
  // When on_timer() should be called next; Instant::never() if it need not be.
  Instant next_deadline() const;
  // Returns frames to send, in order. Stops soon after `limit` bytes, so that a slow socket is not filled with
  // everything that flow control allows: call it again when the socket has drained. May call on_writable.
  Chain take_output(size_t limit = size_t{256} << 10);
  // True if take_output() would return something now.
  bool wants_write() const;
  // False while too much output that flow control does not limit waits for take_output(). The owner then stops reading
  // the socket until it has drained. (Responses that wait for the client's windows are limited by max_queued instead,
  // because the client's frames must still be read.)
  bool wants_read() const;
  // True if the connection has ended: send what take_output() still returns, then close the socket.
  bool wants_close() const;
  // The reason, for logs: "too_many_pings". Empty while the connection is open.
  std::string_view close_reason() const;
  // The socket was closed. Calls on_cancel for every open stream. Afterwards the connection can only be destroyed.
  void on_disconnect();
  // Begins a graceful stop: the client is asked to use another connection (GOAWAY), and open streams may finish before
  // wants_close(). To end streams that take too long, destroy the connection.
  void go_away(Instant now);

  // ---- calls for a stream. They have no effect if the stream has ended, so late replies need no check.
  // Queues one message. The connection adds the prefix, and the headers before the first message. Large Blobs in
  // `message` are shared, not copied. There is no limit, so callers must watch pending_bytes().
  void send_message(StreamId stream, Chain&& message);
  void send_message(StreamId stream, std::string_view message);
  // Ends the stream with trailers after its queued messages. `message` (UTF-8) is sent unless it is empty.
  void finish(StreamId stream, GrpcStatus status, std::string_view message = {});
  // Answers a unary call: send_message() and finish(Ok).
  void reply(StreamId stream, Chain&& message);
  void reply(StreamId stream, std::string_view message);
  // Answers a plain call, or a request for which on_plain_request returned nothing.
  void answer_plain(StreamId stream, const PlainAnswer& answer);
  // Returns the queued bytes of the stream that are not in the output yet; 0 if the stream has ended.
  size_t pending_bytes(StreamId stream) const;
  // Stops on_message and on_half_close of one stream. The client stalls when the stream's window is full; other streams
  // continue. After resuming, waiting messages are delivered inside the next call of on_bytes or take_output.
  void pause_reading(StreamId stream, bool paused);

  // Number of calls and plain requests that have not ended.
  size_t open_streams() const;
  // Bytes of memory without nghttp2's own: queued output, and input that is incomplete or unread.
  size_t memory() const;
  // The input among these bytes.
  size_t input_memory() const;
  // The largest size that an incomplete HTTP/1 body can reach; 0 while only a few bytes of a body have arrived.
  size_t expected_body() const;
  // The headers before that body, which are valid until the next bytes arrive. Requires expected_body() > 0.
  Metadata headers_of_body() const;

 private:
  class Session;
  struct Callbacks;
  std::unique_ptr<Session> session_;
};

}  // namespace witan::wire
