// Gateway: etcd's JSON gateway on one connection. It presents the plain (not gRPC) HTTP requests below /v3/ to the gRPC
// handler as gRPC calls, so that both protocols share all handlers, access checks and limits.
//
//   session -> on_body() -> Call::input  -> read():  JSON to protobuf -> handler
//   session <- write(): protobuf to JSON <- Call::output <- send_message() <- handler
//
// The *session* is the HTTP connection. Responses stay in protobuf until the session's buffer has room, and a call with
// waiting responses reads no further requests. So a slow client cannot fill the memory with JSON. Long conversions are
// spread over *turns*, the iterations of the event loop, so that other connections are served in between.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "api/etcd/errors.h"
#include "api/etcd/gateway/json_input.h"
#include "api/etcd/gateway/json_mapping.h"
#include "api/etcd/gateway/json_output.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/loop.h"
#include "foundation/env/turns.h"
#include "foundation/wire/grpc_server.h"

namespace witan::api::etcd {

// Returns the metadata of a call, as views into the headers of its HTTP request.
wire::Metadata metadata_of_headers(const wire::Metadata& headers);

// The size of the largest JSON of a request: base64 needs a third more than the bytes, and names need some more.
constexpr size_t max_json_request(size_t max_message) { return max_message + max_message / 2; }

class Gateway final : public wire::PlainCallHandler {
 public:
  struct Parts {
    env::Loop& loop;
    wire::GrpcServerConnection& session;
    wire::GrpcHandler& calls;  // the handler; gets the same callbacks as for gRPC
    Task on_output;            // runs after a timer or task of the gateway, so that the owner sends the output
    size_t max_message = 0;
    env::Turns& turns;        // converts large requests
    std::string_view sender;  // the client's name in the fair queue of `turns`
  };

  // The references must outlive the gateway.
  explicit Gateway(Parts parts) : parts_(std::move(parts)) {}
  ~Gateway() override;

  bool has(wire::StreamId stream) const { return calls_.contains(stream); }
  // These functions replace those of the session with the same names. They require has(stream).
  void send_message(wire::StreamId stream, Chain&& message);
  void finish(wire::StreamId stream, const Status& status);
  void pause_reading(wire::StreamId stream, bool paused);
  size_t pending_bytes(wire::StreamId stream) const;

  // Converts answers that have waited for room in the session. Called whenever its output was taken.
  void resume();
  // Bytes of responses to unary calls that are not converted yet.
  size_t waiting_answers() const { return waiting_answers_; }
  size_t memory() const { return input_bytes_ + waiting_answers_; }
  // True while input waits for its turn.
  bool is_behind() const { return awaited_turns_ > 0; }

 private:
  struct Call {
    RpcTypes types;
    JsonInput input;
    uint32_t tag = 0;  // set by the handler; if not 0, the handler gets on_ended()
    env::TimerId deadline = 0;
    bool paused = false;       // by the handler
    bool read_posted = false;  // a task of read_later() is pending
    bool awaits_turn = false;  // a conversion is queued in Parts::turns
    bool body_ended = false;   // the whole HTTP body has arrived
    bool input_done = false;   // on_half_close was called
    std::deque<JsonOutput> output{};
    size_t output_bytes = 0;      // sum of left() over `output`
    bool responding = false;      // the HTTP headers are written, and the body continues
    std::optional<Status> end{};  // the final status, which is sent after `output`
  };

  // wire::PlainCallHandler
  void on_call(const wire::PlainRequest& request) override;
  void on_body(wire::StreamId stream, std::string_view bytes) override;
  void on_body_end(wire::StreamId stream) override;
  void on_cancel(wire::StreamId stream) override;
  void on_writable(wire::StreamId stream) override;

  // Returns null if the call is removed or has its final status.
  Call* find_open_call(wire::StreamId stream);
  // Converts the input of a call: at once, or in the turn of the sender if the input is large.
  void read(wire::StreamId stream);
  void read_now(wire::StreamId stream);
  void read_later(wire::StreamId stream);
  Result<bool> read_one(wire::StreamId stream, Call& call);
  void release_input(Call& call);
  // Ends a call with an error of the gateway: the client gets `status`, and the handler gets on_cancel().
  void fail_call(wire::StreamId stream, const Status& status);
  bool has_room(wire::StreamId stream) const;
  // Converts responses while the session has room. Removes the call after its final status is written.
  void write(wire::StreamId stream);
  void write_slice(wire::StreamId stream, Call& call);
  void write_end(wire::StreamId stream, Call& call);
  void drop_output(Call& call);
  void remove_call(wire::StreamId stream);

  Parts parts_;
  std::map<wire::StreamId, Call> calls_;
  std::set<wire::StreamId> waiting_;  // calls whose output waits for room
  size_t input_bytes_ = 0;            // sum of input.memory() over calls_
  size_t waiting_answers_ = 0;
  size_t awaited_turns_ = 0;
  Guard guard_;
};

}  // namespace witan::api::etcd
