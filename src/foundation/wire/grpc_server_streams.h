// ServerStreams: the open streams of a gRPC server connection, and the deadlines of their calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include <absl/container/btree_set.h>

#include "foundation/base/chain.h"
#include "foundation/base/time.h"
#include "foundation/wire/grpc.h"
#include "foundation/wire/grpc_deframer.h"

namespace witan::wire {

class PlainCallHandler;

struct ServerStreamState {
  StreamId id;
  Instant opened;
  Instant deadline = Instant::never();     // changed by ServerStreams only
  uint32_t tag = 0;                        // set by the handler, see GrpcCall
  PlainCallHandler* plain_call = nullptr;  // null for gRPC, and for a plain request that is no call

  // ---- input
  size_t unreturned_window = 0;      // bytes received while the input was stopped, for which the client got no window
  bool paused = false;               // the handler has called pause_reading()
  bool held = false;                 // the connection holds back the input, because too much output waits
  bool client_done = false;          // END_STREAM was received
  bool gzip = false;                 // messages may be compressed
  bool large_reported = false;       // on_large_message was called for the incomplete message
  bool half_close_reported = false;  // on_half_close was called

  // ---- output
  GrpcStatus status = GrpcStatus::Ok;
  bool headers_sent = false;      // headers were passed to nghttp2
  bool ended = false;             // finish() or on_cancel was called, so no callback follows
  bool finishing = false;         // trailers follow the output
  bool plain = false;             // the response is not gRPC, so it has no trailers
  bool head = false;              // the request was a HEAD, so the response has no body
  bool output_suspended = false;  // nghttp2 sends nothing until resume_output()
  bool above_low_water = false;
  bool writable_queued = false;  // on_writable is due
};

struct ServerStream : ServerStreamState {
  GrpcDeframer input;
  Chain output;                // frames not yet passed to nghttp2
  std::string status_message;  // percent-encoded
  std::list<ServerStream>::iterator position;
};

// Streams that are closed are kept for reuse with their buffers, because most calls are short.
class ServerStreams {
 public:
  ServerStreams() = default;
  ServerStreams(const ServerStreams&) = delete;
  ServerStreams& operator=(const ServerStreams&) = delete;

  // The reference is valid until close().
  ServerStream& open(StreamId id, Instant now);
  void close(ServerStream& stream);
  size_t size() const { return open_.size(); }
  // Calls `visit` for each stream, in the order in which they were opened.
  template <class Visit>
  void for_each(Visit visit) {
    for (ServerStream& stream : open_) visit(stream);
  }

  // ---- deadlines
  void set_deadline(ServerStream& stream, Instant deadline);
  // Returns and forgets the earliest deadline that has passed.
  std::optional<StreamId> take_expired(Instant now);
  Instant next_deadline() const { return deadlines_.empty() ? Instant::never() : deadlines_.begin()->first; }

 private:
  std::list<ServerStream> open_;
  std::list<ServerStream> reusable_;
  absl::btree_set<std::pair<Instant, StreamId>> deadlines_;
};

}  // namespace witan::wire
