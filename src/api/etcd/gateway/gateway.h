// Gateway: etcd's JSON gateway on one connection. It converts the plain calls below /v3/ into the callbacks of gRPC
// calls, and their answers into JSON, so that both protocols share all handlers, gates and limits.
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
    wire::GrpcHandler& calls;  // gets the calls, by the rules of its class
    Task on_output;            // a task of the gateway may have given output to the session
    size_t max_message = 0;
    env::Turns& turns;  // converts large requests
    std::string_view sender;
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
    uint32_t tag = 0;
    env::TimerId deadline = 0;
    bool paused = false;
    bool read_posted = false;
    bool awaits_turn = false;
    bool body_ended = false;
    bool input_done = false;  // on_half_close was called
    std::deque<JsonOutput> output{};
    size_t output_bytes = 0;      // sum of left() over `output`
    bool responding = false;      // the session has the head of a response that continues
    std::optional<Status> end{};  // follows `output`; no callback follows
  };

  // wire::PlainCallHandler
  void on_call(const wire::PlainRequest& request) override;
  void on_body(wire::StreamId stream, std::string_view bytes) override;
  void on_body_end(wire::StreamId stream) override;
  void on_cancel(wire::StreamId stream) override;
  void on_writable(wire::StreamId stream) override;

  Call* open_call(wire::StreamId stream);
  // Converts the input of a call: at once, or in the turn of the sender if the input is large.
  void read(wire::StreamId stream);
  void read_now(wire::StreamId stream);
  void read_later(wire::StreamId stream);
  Result<bool> read_one(wire::StreamId stream, Call& call);
  void release_input(Call& call);
  void fail_call(wire::StreamId stream, const Status& status);
  bool has_room(wire::StreamId stream) const;
  void write(wire::StreamId stream);
  void write_slice(wire::StreamId stream, Call& call);
  void write_end(wire::StreamId stream, Call& call);
  void drop_output(Call& call);
  void forget(wire::StreamId stream);

  Parts parts_;
  std::map<wire::StreamId, Call> calls_;
  std::set<wire::StreamId> waiting_;  // calls whose output waits for room
  size_t input_bytes_ = 0;            // sum of input.memory() over calls_
  size_t waiting_answers_ = 0;
  size_t awaited_turns_ = 0;
  Guard guard_;
};

}  // namespace witan::api::etcd
