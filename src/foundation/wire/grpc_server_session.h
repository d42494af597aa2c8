// Implementation of GrpcServerConnection: one nghttp2 session with its streams, or an Http1Server. Private to wire.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/chain.h"
#include "foundation/base/time.h"
#include "foundation/wire/bandwidth_pings.h"
#include "foundation/wire/grpc_request_head.h"
#include "foundation/wire/grpc_server.h"
#include "foundation/wire/grpc_server_streams.h"
#include "foundation/wire/http1_server.h"
#include "foundation/wire/keep_alive.h"
#include "foundation/wire/limits.h"

struct nghttp2_session;

namespace witan::wire {

// The functions are in three files. grpc_server_session.cc has the connection: bytes, timers and the end.
// grpc_server_calls.cc has the calls: requests, messages and flow control. grpc_server_callbacks.cc has nghttp2's
// callbacks and the frames.
class GrpcServerConnection::Session {
 public:
  Session(const GrpcServerOptions& options, GrpcHandler& handler, Instant now);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // grpc_server.h documents these functions.
  void on_bytes(Instant now, std::string_view bytes);
  void on_timer(Instant now);
  Instant next_deadline() const;
  Chain take_output(size_t limit);
  bool wants_write() const;
  bool wants_read() const;
  bool wants_close() const;
  std::string_view close_reason() const { return close_reason_; }
  void on_disconnect();
  void go_away(Instant now);

  template <class Message>
  void send_message(StreamId id, Message&& message);
  void finish(StreamId id, GrpcStatus status, std::string_view message);
  void answer_plain(StreamId id, const PlainAnswer& answer);
  size_t pending_bytes(StreamId id) const;
  void pause_reading(StreamId id, bool paused);
  size_t open_streams() const;
  size_t memory() const;
  size_t input_memory() const;
  size_t expected_body() const;
  Metadata headers_of_body() const;

 private:
  friend struct Callbacks;  // nghttp2's callbacks
  enum class Phase : uint8_t {
    Preface,  // the first bytes show whether the client speaks HTTP/2
    Http2,
    Http1,
    Closed,
  };

  // ---- the connection
  void read_preface(std::string_view bytes);
  void begin_http1(std::string_view bytes);
  void read_http2(std::string_view bytes);
  void end_after_last_http1_response();
  void on_ping(bool acknowledges, std::string_view data);
  void acknowledge_ping(std::string_view data);
  void release_held_ping();
  void on_sent(StreamId id, bool end_stream);
  // Ends the connection with a GOAWAY that has this HTTP/2 error code.
  void terminate(uint32_t error_code, std::string_view reason);
  // Ends the connection without another frame.
  void close_now(std::string_view reason);

  // ---- calls: events of nghttp2
  void on_request(StreamId id, bool end_stream);
  void on_data(ServerStream* s, StreamId id, std::string_view bytes, bool end_stream);
  void on_end_of_input(ServerStream& s);
  void on_output_taken(ServerStream& s, size_t bytes);
  void on_stream_closed(ServerStream* s, uint32_t error_code);

  // ---- calls: input
  ServerStream* find(StreamId id) const;
  void on_plain_request(StreamId id, ServerStream& s, bool end_stream);
  void send_plain(ServerStream& s, const PlainAnswer& answer);
  void on_queued(ServerStream& s, size_t bytes);
  void deliver_messages(ServerStream& s, std::string_view bytes);
  // The same, up to the first compressed message.
  void deliver_frames(ServerStream& s, std::string_view bytes);
  // True if deliver_frames() has stopped at a compressed message.
  bool starts_compressed(const ServerStream& s) const;
  // Replaces that message in the input by its plain form. False: the message must wait, or the call has failed.
  bool expand_message(ServerStream& s);
  // Reports an incomplete large message, and opens the window unless the handler stops the stream.
  void await_message(ServerStream& s);
  void deliver_body(ServerStream& s, std::string_view bytes);
  void hold_input(ServerStream& s);
  void drop_input(ServerStream& s);
  void return_window(ServerStream& s);
  bool can_release_input() const;
  void release_input();
  bool run_delayed_callbacks();

  // ---- calls: the end
  // Sends trailers. The other two functions also call on_cancel.
  void end_call(ServerStream& s, GrpcStatus status, std::string_view message);
  void fail_call(ServerStream& s, GrpcStatus status, std::string_view message);
  void expire_call(ServerStream& s);
  void report_cancel(ServerStream& s);
  void report_end(ServerStream& s, GrpcStatus status);

  // ---- frames
  void start_http2();
  void submit_headers(ServerStream& s);
  void submit_trailers(ServerStream& s);
  void submit_error(ServerStream& s);
  void submit_plain(ServerStream& s, const PlainAnswer& answer);
  void resume_output(ServerStream& s);

  const GrpcServerOptions options_;
  GrpcHandler& handler_;
  Instant now_;  // time of the last on_bytes, on_timer or go_away
  Phase phase_ = Phase::Preface;
  std::string preface_;                 // bytes received before the protocol was known
  std::unique_ptr<Http1Server> http1_;  // null unless the client speaks HTTP/1
  nghttp2_session* http2_ = nullptr;    // null unless the client speaks HTTP/2
  Chain output_;
  size_t output_limit_ = 0;  // limit of the current take_output()

  // ---- calls
  GrpcRequestHead head_;  // one is enough, because the header blocks of requests never interleave
  ServerStreams streams_;
  size_t queued_ = 0;          // sum of output.size() over all streams
  size_t unfinished_ = 0;      // sum of input.buffered() over all streams
  Instant expansion_paid_at_;  // when the rate of expansion has covered all compressed messages so far
  // Callbacks that must not be made inside nghttp2 or inside a call of the handler. run_delayed_callbacks() makes them.
  std::vector<StreamId> resumed_;       // their input can be delivered again
  std::vector<StreamId> writable_;      // their output has fallen to the low-water mark
  ServerStream* delivering_ = nullptr;  // the stream whose messages are being delivered

  // ---- a client that does not read its responses
  // Set when more than max_queued bytes wait for the client, until half of the limit is sent. Meanwhile the client's
  // messages are held back.
  bool holds_input_ = false;
  std::vector<StreamId> held_;    // streams with input that is held back
  size_t unreturned_window_ = 0;  // bytes received meanwhile, for which the connection's window is not returned yet

  // ---- limits and deadlines
  TokenBucket resets_;
  PingLimiter pings_;
  BandwidthPings bandwidth_pings_;
  KeepAlive keep_alive_;
  Instant handshake_deadline_;  // for HTTP/2's preface and SETTINGS, or the first HTTP/1 request
  bool settings_seen_ = false;  // the HTTP/2 handshake is complete

  // ---- the end
  Instant second_goaway_ = Instant::never();  // when the second GOAWAY of a graceful stop is sent
  bool terminated_ = false;                   // terminate() was called
  bool client_leaves_ = false;                // it has sent an invalid GOAWAY
  bool last_frame_out_ = false;               // the GOAWAY of terminate() is in the output
  std::string close_reason_;
};

}  // namespace witan::wire
