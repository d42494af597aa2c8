#include "foundation/wire/grpc_client.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <charconv>

#include <absl/container/btree_map.h>

#include "foundation/base/check.h"
#include "foundation/wire/grpc_deframer.h"
#include "foundation/wire/nghttp2_text.h"

namespace witan::wire {
namespace {

const std::string* find_header(const GrpcAnswer& answer, const std::string& name) {
  for (const auto* headers : {&answer.trailers, &answer.headers}) {
    if (const auto it = headers->find(name); it != headers->end()) return &it->second;
  }
  return nullptr;
}

struct ClientStream {
  GrpcAnswer answer;
  GrpcDeframer input;
  std::string output;
  size_t sent = 0;       // bytes at the front of `output`
  size_t received = 0;   // bytes of headers and data
  bool is_grpc = false;  // by the content type of the response
  bool done = false;     // half-closed after the output is sent
  bool output_suspended = false;
  bool abandoned = false;
  bool changed = false;  // listed in Session::changed
};

}  // namespace

GrpcStatus GrpcAnswer::status() const {
  const std::string* text = find_header(*this, "grpc-status");
  int code = 2;
  if (text != nullptr) std::from_chars(text->data(), text->data() + text->size(), code);
  return code >= 0 && code <= 16 ? static_cast<GrpcStatus>(code) : GrpcStatus::Unknown;
}

std::string GrpcAnswer::message() const {
  const std::string* text = find_header(*this, "grpc-message");
  return text == nullptr ? std::string() : percent_decode(*text);
}

class GrpcClientConnection::Session {
 public:
  explicit Session(const GrpcClientOptions& options) : options_(options) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* option = nullptr;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0, "out of memory");
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_option_set_no_auto_window_update(option, options.auto_window_update ? 0 : 1);
    CHECK(nghttp2_session_client_new2(&http2, callbacks, this, option) == 0, "out of memory");
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, options.stream_window};
    nghttp2_submit_settings(http2, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(http2, NGHTTP2_FLAG_NONE, 0, static_cast<int32_t>(options.connection_window));
  }
  ~Session() { nghttp2_session_del(http2); }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  StreamId start(std::string_view path, const Headers& extra) {
    fields_ = {header_field(":method", "POST"), header_field(":scheme", "http"),
               header_field(":path", path),     header_field(":authority", "localhost"),
               header_field("te", "trailers"),  header_field("content-type", "application/grpc")};
    for (const auto& header : extra) {
      const auto same = [&](const nghttp2_nv& own) { return text_of(own.name, own.namelen) == header.first; };
      const auto own = std::ranges::find_if(fields_, same);
      (own == fields_.end() ? fields_.emplace_back() : *own) = header_field(header.first, header.second);
    }
    auto stream = std::make_unique<ClientStream>();
    nghttp2_data_provider provider{};
    provider.source.ptr = stream.get();
    provider.read_callback = read;
    const int32_t id = nghttp2_submit_request(http2, nullptr, fields_.data(), fields_.size(), &provider, nullptr);
    CHECK(id > 0, "the call was refused: {}", nghttp2_strerror(id));
    streams[id] = std::move(stream);
    return StreamId(id);
  }

  ClientStream& stream(StreamId id) const {
    const auto it = streams.find(id.value);
    CHECK(it != streams.end(), "no such call: {}", id.value);
    return *it->second;
  }
  void resume_output(StreamId id) {
    if (std::exchange(stream(id).output_suspended, false)) nghttp2_session_resume_data(http2, id.value);
  }

  nghttp2_session* http2 = nullptr;
  absl::btree_map<int32_t, std::unique_ptr<ClientStream>> streams;
  std::vector<StreamId> changed;
  size_t pings = 0;
  int64_t goaway = -1;
  std::string goaway_text;

 private:
  void note_change(int32_t id, ClientStream& s) {
    if (!std::exchange(s.changed, true)) changed.emplace_back(id);
  }

  ClientStream* find(int32_t id) {
    const auto it = streams.find(id);
    return it == streams.end() ? nullptr : it->second.get();
  }

  // Counts received bytes. Returns whether the call may keep them.
  bool admit(int32_t id, ClientStream& s, size_t bytes) {
    s.received += bytes;
    if (s.received <= options_.max_answer) return true;
    if (!std::exchange(s.answer.too_large, true))
      nghttp2_submit_rst_stream(http2, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
    return false;
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                       const uint8_t* value, size_t value_size, uint8_t, void* user) {
    auto& self = *static_cast<Session*>(user);
    ClientStream* s = self.find(frame->hd.stream_id);
    if (s == nullptr || !self.admit(frame->hd.stream_id, *s, name_size + value_size)) return 0;
    const std::string_view key = text_of(name, name_size);
    if (key == "content-type") s->is_grpc = text_of(value, value_size).starts_with("application/grpc");
    if (!self.options_.keep_headers && key != "grpc-status" && key != "grpc-message") return 0;
    auto& to = frame->headers.cat == NGHTTP2_HCAT_RESPONSE ? s->answer.headers : s->answer.trailers;
    to[std::string(key)] = text_of(value, value_size);
    return 0;
  }

  static int on_data(nghttp2_session*, uint8_t, int32_t id, const uint8_t* data, size_t size, void* user) {
    auto& self = *static_cast<Session*>(user);
    ClientStream* s = self.find(id);
    if (s == nullptr || !self.admit(id, *s, size)) return 0;
    if (!s->is_grpc) {
      s->answer.body.append(text_of(data, size));
      return 0;
    }
    self.note_change(id, *s);
    const auto verdict = s->input.feed(text_of(data, size), UINT32_MAX, [&](std::string_view message) {
      if (self.options_.keep_messages) s->answer.messages.emplace_back(message);
      return true;
    });
    return verdict == GrpcDeframer::Verdict::Ok ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  static int on_close(nghttp2_session*, int32_t id, uint32_t error_code, void* user) {
    auto& self = *static_cast<Session*>(user);
    if (ClientStream* s = self.find(id)) {
      if (s->abandoned) return self.streams.erase(id), 0;
      s->answer.closed = true;
      s->answer.reset_code = error_code;
      self.note_change(id, *s);
    }
    return 0;
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    auto& self = *static_cast<Session*>(user);
    if (frame->hd.type == NGHTTP2_GOAWAY) {
      self.goaway = frame->goaway.error_code;
      self.goaway_text = text_of(frame->goaway.opaque_data, frame->goaway.opaque_data_len);
    } else if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0) {
      ++self.pings;
    }
    return 0;
  }

  static ssize_t read(nghttp2_session*, int32_t, uint8_t* to, size_t limit, uint32_t* flags,
                      nghttp2_data_source* source, void*) {
    auto& s = *static_cast<ClientStream*>(source->ptr);
    if (s.output.empty() && !s.done) {
      s.output_suspended = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    const size_t n = std::min(limit, s.output.size() - s.sent);
    s.output.copy(reinterpret_cast<char*>(to), n, s.sent);
    s.sent += n;
    // Erasing each frame at once would move a large message again and again.
    if (s.sent >= s.output.size() - s.sent) s.output.erase(0, std::exchange(s.sent, 0));
    if (s.output.empty() && s.done) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(n);
  }

  const GrpcClientOptions options_;
  std::vector<nghttp2_nv> fields_;  // used by start() only, and kept so that a call allocates none
};

GrpcClientConnection::GrpcClientConnection(const GrpcClientOptions& options)
    : session_(std::make_unique<Session>(options)) {}
GrpcClientConnection::~GrpcClientConnection() = default;

StreamId GrpcClientConnection::start(std::string_view path, const Headers& extra) {
  return session_->start(path, extra);
}

void GrpcClientConnection::send(StreamId stream, std::string_view message) {
  std::array<char, kGrpcPrefix> prefix{};
  write_grpc_prefix(prefix.data(), static_cast<uint32_t>(message.size()));
  std::string& output = session_->stream(stream).output;
  output.reserve(output.size() + prefix.size() + message.size());
  output.append(prefix.data(), prefix.size()).append(message);
  session_->resume_output(stream);
}

void GrpcClientConnection::send_raw(StreamId stream, std::string_view bytes) {
  session_->stream(stream).output.append(bytes);
  session_->resume_output(stream);
}

void GrpcClientConnection::half_close(StreamId stream) {
  session_->stream(stream).done = true;
  session_->resume_output(stream);
}

void GrpcClientConnection::reset(StreamId stream, uint32_t error_code) {
  nghttp2_submit_rst_stream(session_->http2, NGHTTP2_FLAG_NONE, stream.value, error_code);
}

StreamId GrpcClientConnection::call(std::string_view path, std::string_view message, const Headers& extra) {
  const StreamId stream = start(path, extra);
  send(stream, message);
  half_close(stream);
  return stream;
}

void GrpcClientConnection::ping() { nghttp2_submit_ping(session_->http2, NGHTTP2_FLAG_NONE, nullptr); }

void GrpcClientConnection::credit(StreamId stream, size_t bytes) {
  nghttp2_session_consume(session_->http2, stream.value, bytes);
}

bool GrpcClientConnection::on_bytes(std::string_view bytes) {
  return nghttp2_session_mem_recv(session_->http2, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()) >= 0;
}

std::string GrpcClientConnection::take_output() {
  std::string out;
  const uint8_t* data = nullptr;
  for (ssize_t n = 0; (n = nghttp2_session_mem_send(session_->http2, &data)) > 0;) {
    out.append(text_of(data, static_cast<size_t>(n)));
  }
  return out;
}

const GrpcAnswer& GrpcClientConnection::answer(StreamId stream) const { return session_->stream(stream).answer; }
std::vector<StreamId> GrpcClientConnection::take_changed() {
  for (const StreamId id : session_->changed) {
    if (const auto it = session_->streams.find(id.value); it != session_->streams.end()) it->second->changed = false;
  }
  return std::exchange(session_->changed, {});
}
void GrpcClientConnection::forget(StreamId stream) {
  CHECK(session_->stream(stream).answer.closed, "call {} is still open", stream.value);
  session_->streams.erase(stream.value);
}
std::vector<std::string> GrpcClientConnection::take_messages(StreamId stream) {
  return std::exchange(session_->stream(stream).answer.messages, {});
}
void GrpcClientConnection::abandon(StreamId stream) {
  session_->stream(stream).abandoned = true;
  reset(stream);
}
size_t GrpcClientConnection::pings_answered() const { return session_->pings; }
int64_t GrpcClientConnection::goaway_code() const { return session_->goaway; }
std::string_view GrpcClientConnection::goaway_text() const { return session_->goaway_text; }

}  // namespace witan::wire
