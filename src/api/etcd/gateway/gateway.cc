#include "api/etcd/gateway/gateway.h"

#include <utility>

#include <fmt/format.h>

#include "api/etcd/gateway/routes.h"
#include "foundation/base/check.h"

namespace witan::api::etcd {
namespace {

using wire::GrpcStatus;
using wire::StreamId;

// Limits of the unsent JSON in the session. Further responses wait as protobuf, which costs little memory because the
// messages share their values with the store.
constexpr size_t kJsonOfStream = size_t{256} << 10;
constexpr size_t kJsonOfConnection = size_t{8} << 20;
// Bytes of unfinished requests on one connection; the limit of gRPC's streams.
constexpr size_t kMaxGatewayInput = size_t{64} << 20;
// Requests of a stream that one turn converts: about 1 ms.
constexpr int kRequestsInTurn = 64;
// This much JSON also takes about 1 ms. Larger input waits in the fair queue of Parts::turns.
constexpr size_t kLargeJson = size_t{64} << 10;

wire::PlainAnswer json_answer(int status, std::string body, bool continues = false) {
  return {.status = status, .content_type = "application/json", .body = std::move(body), .continues = continues};
}

wire::PlainAnswer error_answer(const Status& status) {
  return json_answer(http_status_of(status.code), unary_error_json(status));
}

// Returns the HTTP error for a request that cannot become a call.
std::optional<wire::PlainAnswer> refusal_of(const wire::PlainRequest& request) {
  if (find_gateway_route(request.path) == nullptr) return error_answer({GrpcStatus::NotFound, "Not Found"});
  // Any web page can make a browser post to any address, and browsers then send this header.
  if (wire::find_metadata(request.headers, "origin")) {
    return error_answer({GrpcStatus::PermissionDenied, "witan: the gateway does not serve web pages (header Origin)"});
  }
  if (request.method != "POST") {
    const bool upgrades = wire::find_metadata(request.headers, "sec-websocket-key").has_value();
    wire::PlainAnswer answer =
        error_answer({GrpcStatus::Unimplemented,
                      upgrades ? "witan: the gateway has no WebSockets: use POST" : "Method Not Allowed"});
    answer.status = 405;
    answer.allow = "POST";
    return answer;
  }
  const std::optional<std::string_view> timeout = wire::find_metadata(request.headers, "grpc-timeout");
  if (!timeout || wire::parse_grpc_timeout(*timeout)) return std::nullopt;
  return error_answer({GrpcStatus::InvalidArgument, "invalid grpc-timeout: write a number and a unit, such as 5S"});
}

}  // namespace

wire::Metadata metadata_of_headers(const wire::Metadata& headers) {
  constexpr std::string_view kPrefix = "grpc-metadata-";
  wire::Metadata metadata;
  for (const auto& [name, value] : headers) {
    if (name == "authorization") metadata.emplace_back(name, value);
    if (name.starts_with(kPrefix)) metadata.emplace_back(name.substr(kPrefix.size()), value);
  }
  return metadata;
}

Gateway::~Gateway() {
  for (const auto& [stream, call] : calls_) parts_.loop.cancel(call.deadline);
}

// Every callback may end and remove a call, so the call is looked up again after each.
Gateway::Call* Gateway::find_open_call(StreamId stream) {
  const auto found = calls_.find(stream);
  return found == calls_.end() || found->second.end ? nullptr : &found->second;
}

// ---- Requests -----------------------------------------------------------------------------------

void Gateway::on_call(const wire::PlainRequest& request) {
  const StreamId stream = request.stream;
  if (const auto refusal = refusal_of(request)) return parts_.session.answer_plain(stream, *refusal);
  const std::string_view method = find_gateway_route(request.path)->method;
  Call& call =
      calls_.emplace(stream, Call{types_of_rpc(method), JsonInput(max_json_request(parts_.max_message))}).first->second;
  if (const auto timeout = wire::find_metadata(request.headers, "grpc-timeout")) {
    constexpr Duration kLongest = std::chrono::hours(24 * 365);  // so that the sum cannot overflow
    const Duration span = std::min(wire::parse_grpc_timeout(*timeout).value_or(kLongest), kLongest);
    call.deadline = parts_.loop.call_at(parts_.loop.now() + span, [this, stream] {
      calls_.at(stream).deadline = 0;
      fail_call(stream, {GrpcStatus::DeadlineExceeded, "context deadline exceeded"});
      parts_.on_output();
    });
  }
  parts_.calls.on_call({stream, method, {}, metadata_of_headers(request.headers), Instant::never(), call.tag});
}

void Gateway::on_body(StreamId stream, std::string_view bytes) {
  Call* const call = find_open_call(stream);
  if (call == nullptr || call->input_done) return;
  input_bytes_ -= call->input.memory();
  call->input.feed(bytes);
  input_bytes_ += call->input.memory();
  if (input_bytes_ <= kMaxGatewayInput) return read(stream);
  fail_call(stream, {GrpcStatus::ResourceExhausted, "too many bytes of unfinished messages on one connection"});
}

void Gateway::on_body_end(StreamId stream) {
  if (Call* const call = find_open_call(stream)) call->body_ended = true;
  read(stream);
}

void Gateway::read(StreamId stream) {
  Call* const call = find_open_call(stream);
  if (call == nullptr || call->awaits_turn) return;
  if (call->input.memory() <= kLargeJson) return read_now(stream);
  call->awaits_turn = true;
  ++awaited_turns_;
  parts_.session.pause_reading(stream, true);
  Task convert = guard_.wrap([this, stream] {
    CHECK(awaited_turns_ > 0);
    --awaited_turns_;
    if (Call* const open = find_open_call(stream)) open->awaits_turn = false;
    read_now(stream);
    parts_.on_output();
  });
  auto slice = [convert = std::move(convert)]() mutable {
    convert();
    return true;  // the work has only this slice
  };
  parts_.turns.add(std::move(slice), {}, parts_.sender);
}

// Delivers up to kRequestsInTurn requests, and continues in a later turn. The session reads more of the body only when
// no complete request is left. Requests also wait while responses do, so that unread responses do not pile up.
void Gateway::read_now(StreamId stream) {
  for (int count = 0; count < kRequestsInTurn; ++count) {
    Call* const call = find_open_call(stream);
    if (call == nullptr || call->input_done) return;
    if (call->paused || !call->output.empty()) return parts_.session.pause_reading(stream, true);
    const Result<bool> more = read_one(stream, *call);
    if (!more) {
      const bool too_large = more.error().code == Code::Exhausted;
      return fail_call(stream,
                       {too_large ? GrpcStatus::ResourceExhausted : GrpcStatus::InvalidArgument, more.error().message});
    }
    if (!*more) return parts_.session.pause_reading(stream, false);
  }
  parts_.session.pause_reading(stream, true);
  read_later(stream);
}

void Gateway::read_later(StreamId stream) {
  Call* const call = find_open_call(stream);
  if (call == nullptr || call->read_posted) return;
  call->read_posted = true;
  parts_.loop.post(guard_.wrap([this, stream] {
    if (Call* const open = find_open_call(stream)) open->read_posted = false;
    read(stream);
    parts_.on_output();
  }));
}

// Delivers a request or the end of all requests. Returns whether another request may have arrived. As in etcd, an empty
// body is an empty request, and the bytes after the request of a unary call are ignored.
Result<bool> Gateway::read_one(StreamId stream, Call& call) {
  const std::optional<std::string_view> json = TRY(call.input.next());
  if (!json && !call.input.is_inside_object()) release_input(call);
  if (!json && !call.body_ended) return false;
  // From here on, there is a complete request or the body has ended.
  if (call.input.is_inside_object()) return fail(Code::Invalid, "unexpected EOF");
  const std::string message = json ? TRY(message_of_json(*call.types.request, *json)) : std::string();
  if (message.size() > parts_.max_message) {
    return fail(Code::Exhausted,
                fmt::format("grpc: received message larger than max ({} vs. {})", message.size(), parts_.max_message));
  }
  const bool is_last = !json || !call.types.many_requests;
  call.input_done = is_last;
  if (is_last) release_input(call);
  if (json || !call.types.many_requests) parts_.calls.on_message(stream, message);
  if (is_last && find_open_call(stream) != nullptr) parts_.calls.on_half_close(stream);
  return !is_last;
}

void Gateway::release_input(Call& call) {
  input_bytes_ -= call.input.memory();
  call.input.release();
}

void Gateway::pause_reading(StreamId stream, bool paused) {
  const bool was_paused = std::exchange(calls_.at(stream).paused, paused);
  if (was_paused && !paused) read_later(stream);
}

// ---- Responses ----------------------------------------------------------------------------------

void Gateway::send_message(StreamId stream, Chain&& message) {
  Call* const call = find_open_call(stream);
  if (call == nullptr) return;
  call->output_bytes += message.size();
  if (!call->types.many_responses) waiting_answers_ += message.size();
  call->output.emplace_back(*call->types.response, std::move(message), JsonOutput::Sizes());
  // The response of a unary call waits for finish(), so that it can have a Content-Length.
  if (call->types.many_responses) write(stream);
}

void Gateway::finish(StreamId stream, const Status& status) {
  Call* const call = find_open_call(stream);
  if (call == nullptr) return;
  call->end = status;
  if (call->tag != 0) parts_.calls.on_ended(call->tag, status.code);
  write(stream);
}

size_t Gateway::pending_bytes(StreamId stream) const {
  return calls_.at(stream).output_bytes + parts_.session.pending_bytes(stream);
}

bool Gateway::has_room(StreamId stream) const {
  return parts_.session.pending_bytes(stream) < kJsonOfStream && parts_.session.memory() < kJsonOfConnection;
}

void Gateway::write(StreamId stream) {
  Call& call = calls_.at(stream);
  while (!call.output.empty() && has_room(stream)) write_slice(stream, call);
  if (!call.output.empty()) {
    waiting_.insert(stream);
  } else if (call.end) {
    write_end(stream, call);
    remove_call(stream);
  }
}

// Converts and sends the next slice of the oldest response. The first slice of a call also sends the HTTP headers.
//
//   body of a unary call:  MESSAGE
//   body of a stream:      {"result":MESSAGE}\n{"result":MESSAGE}\n...
void Gateway::write_slice(StreamId stream, Call& call) {
  CHECK(!call.output.empty());
  const bool is_stream = call.types.many_responses;
  JsonOutput& message = call.output.front();
  std::string text = is_stream && !message.begun() ? R"({"result":)" : "";
  const size_t before = message.left();
  const Result<> converted = message.next(text);
  call.output_bytes -= before - message.left();
  if (!is_stream) waiting_answers_ -= before - message.left();
  if (!converted) {
    drop_output(call);
    // on_cancel() is posted, because this code may run inside the handler's own call of send_message().
    if (!call.end) parts_.loop.post(guard_.wrap([this, stream] { parts_.calls.on_cancel(stream); }));
    call.end = {GrpcStatus::Internal, "witan: the response has no JSON form: " + converted.error().message};
    return;
  }
  const bool is_complete = message.done();
  if (is_complete) call.output.pop_front();
  if (is_complete && is_stream) text += "}\n";
  if (call.responding) return parts_.session.send_message(stream, text);
  call.responding = is_stream || !is_complete;
  parts_.session.answer_plain(stream, json_answer(200, std::move(text), call.responding));
}

// An error sets the HTTP status if no headers are written yet, and is otherwise only appended to the body. A unary
// response of one slice is complete already, and the session then ignores answer_plain().
void Gateway::write_end(StreamId stream, Call& call) {
  const Status end = call.end.value_or(Status());
  std::string text;
  if (end.code != GrpcStatus::Ok) text = call.types.many_responses ? stream_error_json(end) : unary_error_json(end);
  if (!call.responding) return parts_.session.answer_plain(stream, json_answer(http_status_of(end.code), text));
  parts_.session.send_message(stream, text);
  parts_.session.finish(stream, GrpcStatus::Ok);
}

void Gateway::resume() {
  for (const StreamId stream : std::exchange(waiting_, {})) {
    if (!has(stream)) continue;
    write(stream);
    on_writable(stream);
  }
}

void Gateway::on_writable(StreamId stream) {
  const Call* const call = find_open_call(stream);
  if (call == nullptr || !call->output.empty()) return;
  if (!call->input_done) read_later(stream);
  parts_.calls.on_writable(stream);
}

// ---- The end of a call --------------------------------------------------------------------------

void Gateway::fail_call(StreamId stream, const Status& status) {
  if (find_open_call(stream) == nullptr) return;
  finish(stream, status);
  parts_.calls.on_cancel(stream);
}

void Gateway::on_cancel(StreamId stream) {
  if (!has(stream)) return;
  const Call* const call = find_open_call(stream);
  const bool was_open = call != nullptr;
  if (was_open && call->tag != 0) parts_.calls.on_ended(call->tag, GrpcStatus::Cancelled);
  remove_call(stream);
  if (was_open) parts_.calls.on_cancel(stream);
}

void Gateway::drop_output(Call& call) {
  if (!call.types.many_responses) waiting_answers_ -= call.output_bytes;
  call.output_bytes = 0;
  call.output.clear();
}

void Gateway::remove_call(StreamId stream) {
  Call& call = calls_.at(stream);
  parts_.loop.cancel(call.deadline);
  input_bytes_ -= call.input.memory();
  drop_output(call);
  waiting_.erase(stream);
  calls_.erase(stream);
}

}  // namespace witan::api::etcd
