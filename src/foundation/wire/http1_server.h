// Http1Server: serves HTTP/1 requests on the port of a gRPC server, for probes, Prometheus and plain calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "foundation/base/chain.h"
#include "foundation/base/time.h"
#include "foundation/wire/grpc.h"
#include "foundation/wire/grpc_server.h"
#include "foundation/wire/http1.h"

namespace witan::wire {

// Serves the requests of one connection one after the other. The next request is served only after the client has taken
// the previous response, so that unread responses do not pile up.
class Http1Server {
 public:
  // Responses are appended to `output`, which the owner empties when the client takes them. All references must
  // outlive this object. The first request must have arrived at `deadline`.
  Http1Server(GrpcHandler& handler, Chain& output, const GrpcServerOptions& options, Instant deadline)
      : handler_(handler), output_(output), options_(options), deadline_(deadline), decoder_(options.max_http1_body) {}

  void on_bytes(Instant now, std::string_view bytes);
  // Serves requests that have arrived. Called when `output` was emptied.
  void serve(Instant now);
  // These four functions are those of GrpcServerConnection. They ignore all requests but the current one.
  void answer(Instant now, StreamId request, const PlainAnswer& answer);
  void send(StreamId request, Chain&& bytes);
  void finish(Instant now, StreamId request);
  size_t pending(StreamId request) const { return request == last_request_ ? output_.size() : 0; }
  // Cancels the open plain call, because the connection was lost.
  void cancel();
  // The connection ends after the next response.
  void close_after_answer() { closes_after_answer_ = true; }

  // The handler has not answered the current request yet.
  bool is_busy() const { return busy_; }
  // More requests may have arrived.
  bool has_input() const { return has_input_; }
  // serve() has something to do once `output` is empty.
  bool has_work() const { return (has_input_ && !busy_) || writable_due_; }
  bool wants_read() const;
  // The last response is in `output`.
  bool ended() const { return ended_; }
  // When the next request must have arrived; never() while a request is served.
  Instant deadline() const { return deadline_; }
  size_t buffered() const { return decoder_.waiting() + decoder_.body_received(); }
  // See GrpcServerConnection::expected_body().
  size_t expected_body() const {
    return decoder_.body_received() < Http1Decoder::kMaxHeader ? 0 : decoder_.body_expected();
  }
  const Http1Request& expected_head() const { return decoder_.head(); }

 private:
  enum class Body : uint8_t { Whole, Chunks, UntilClose };  // of the current response

  void dispatch(Instant now);
  void respond(Instant now, const PlainAnswer& answer);
  void end_response(Instant now, bool keep);

  GrpcHandler& handler_;
  Chain& output_;
  const GrpcServerOptions& options_;
  Instant deadline_;
  Http1Decoder decoder_;
  Http1Request request_;
  StreamId last_request_{0};          // requests are numbered, because HTTP/1 has no stream ids
  PlainCallHandler* call_ = nullptr;  // set while the current request is an open plain call
  Body body_ = Body::Whole;
  bool writable_due_ = false;
  bool busy_ = false;
  bool has_input_ = false;
  bool has_large_body_ = false;  // the incomplete request has one, and deadline_ was set anew for it
  bool closes_after_answer_ = false;
  bool ended_ = false;
};

}  // namespace witan::wire
