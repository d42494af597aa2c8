#include "core/serving/http_server.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "core/serving/input_reservation.h"
#include "foundation/base/chain.h"

namespace witan::api {
namespace {

// Time for a client to read the unsent output of a connection that is being closed.
constexpr Duration kLongestClose = seconds(10);
// Unsent bytes above which the next request of a connection waits. This is more than the socket's low-water mark, so
// on_drained() follows.
constexpr size_t kMaxUnsent = size_t{128} << 10;
// A handler keeps the body and the write that it plans from the body.
constexpr size_t kCopiesOfBody = 2;

}  // namespace

// One HTTP/1 connection, which serves one request at a time. Reading is paused while a further request waits.
// Otherwise reading continues, so that the departure of a client is noticed during a long request.
class HttpServer::Connection final : private env::ConnectionHandler, private MemoryHolder {
 public:
  Connection(HttpServer& server, uint32_t id, std::unique_ptr<env::Connection> socket)
      : server_(server), id_(id), socket_(std::move(socket)),
        decoder_(server.options_.max_body, server.options_.larger_body) {}
  ~Connection() override {
    server_.loop_.cancel(timer_);
    server_.input_ -= input_;
    if (awaited_ != 0) server_.handler_.on_cancel({id_, awaited_});
  }

  void start() {
    close_in(server_.options_.idle);
    socket_->start(*this);
  }

  const env::PeerInfo& peer() const { return socket_->peer(); }
  node::Requester requester() { return source_ ? source_->requester() : node::RequesterSource::departed(); }

  void answer(uint32_t request, const HttpResponse& response) {
    if (request != awaited_) return;
    awaited_ = 0;
    source_.reset();
    if (times_ != nullptr) std::exchange(times_, nullptr)->add(server_.loop_.now() - timed_since_);
    if (response.status >= 500 && server_.handler_.sends_away(peer(), accepted_)) keep_alive_ = false;
    if (!closing_) write(response);
  }

  void time(env::DurationHistogram& times) {
    times_ = &times;
    timed_since_ = server_.loop_.now();
  }

  // Serves the next request after an answer. This takes a turn of its own, so that one connection with many requests
  // does not delay the others.
  void flush() {
    if (closing_ || !busy_ || awaited_ != 0 || socket_->unsent() > kMaxUnsent) return;
    busy_ = false;
    next_request();
  }

  void drop_request_before(Instant instant) {
    if (awaited_ != 0 && !closing_ && begun_ < instant && server_.handler_.sends_away(peer(), accepted_)) leave();
  }

  void stop() {
    stopping_ = true;
    if (awaited_ == 0) leave();
  }

 private:
  void on_bytes(std::string_view bytes) override {
    if (closing_) return;
    account_.on_received(bytes.size());
    count_input(input_ + bytes.size());
    decoder_.feed(bytes);
    busy_ ? socket_->pause_reading(true) : next_request();
    account_.update();
  }
  void on_drained() override {
    unread_body_ = nullptr;
    account_.update();
    flush();
  }
  bool on_input_ended() override {
    input_ended_ = server_.loop_.now();
    if (source_) source_->end_input(*input_ended_, *input_ended_ - begun_);
    if (awaited_ != 0) server_.handler_.on_input_ended({id_, awaited_});
    return busy_ || closing_;
  }
  void on_closed(std::string_view /*reason*/) override {
    closing_ = true;
    source_.reset();
    server_.connections_.remove_later(id_);
  }

  Buffers buffers() const override {
    const bool is_receiving = !busy_ && !body_memory_.is_waiting();
    return {.input = input_ - std::min(input_, body_memory_.size()),
            .output = socket_->unsent(),
            .awaited = is_receiving ? std::max(input_, body_memory_.size() / kCopiesOfBody) : 0,
            .is_shared_counted = unread_body_ != nullptr};
  }
  void evict(std::string_view reason) override { on_closed(reason); }

  size_t max_input() const { return std::min(server_.options_.max_input, server_.options_.memory.capacity() / 2); }
  void count_input(size_t bytes) { server_.input_ += bytes - std::exchange(input_, bytes); }

  void next_request() {
    if (input_ > wire::Http1Decoder::kMaxHeader && server_.input_ > max_input()) return refuse(503);
    wire::Http1Request request;
    switch (decoder_.next(request)) {
      case wire::Http1Decoder::Input::More: return input_ended_ ? leave() : read_more();
      case wire::Http1Decoder::Input::Bad: return refuse(decoder_.error_status());
      case wire::Http1Decoder::Input::Request: break;
    }
    busy_ = true;
    keep_alive_ = request.keep_alive;
    head_ = request.method == "HEAD";
    if (++last_request_ == 0) ++last_request_;
    awaited_ = last_request_;
    begun_ = server_.loop_.now();
    source_.emplace();
    if (request.method != "GET") source_->set_remote(peer().remote);
    if (input_ended_) source_->half_close(*input_ended_);
    server_.loop_.cancel(std::exchange(timer_, 0));
    socket_->pause_reading(decoder_.waiting() > 0);
    server_.handler_.on_request({id_, awaited_}, request);
  }

  // A body of unknown length is mostly small, so the reservation is made only after its first bytes.
  void reserve_body() {
    if (!body_memory_.is_idle() || decoder_.body_received() < wire::Http1Decoder::kMaxHeader) return;
    if (decoder_.body_expected() <= env::MemoryBudget::kSmall) return;
    close_in(env::MemoryQueue::kLongestWait + server_.options_.idle);  // a client that waits for memory is not idle
    const size_t bytes = kCopiesOfBody * decoder_.body_expected();
    const std::string subject = server_.handler_.subject_of(decoder_.head(), peer());
    body_memory_.request(server_.accounts_.requests(), sender_of(subject, peer()), bytes, [this](bool granted) {
      if (closing_) return;
      granted ? read_more() : refuse(503);
      account_.update();
    });
  }

  void read_more() {
    reserve_body();
    socket_->pause_reading(body_memory_.is_waiting());
    if (!decoder_.take_expectation()) return;
    Chain bytes;
    bytes.append(wire::kHttp1Continue);
    socket_->write(std::move(bytes));
  }

  void refuse(unsigned status) {
    keep_alive_ = head_ = false;
    server_.refusals_.add_request(server_.loop_.now(), peer().remote,
                                  status == 503 ? "no memory is free for its body" : wire::http1_error_text(status));
    HttpResponse response = server_.handler_.on_malformed(status);
    // The text of the handler names the usual limit.
    if (const uint64_t limit = decoder_.body_limit(); status == 413 && limit > server_.options_.max_body) {
      response.body = "Request body too large, max size: " + std::to_string(limit) + " bytes.";
    }
    decoder_ = wire::Http1Decoder();
    write(response);
  }

  void write(const HttpResponse& response) {
    const bool keep = keep_alive_ && !stopping_;
    const auto shared = response.shared_body ? std::span(*response.shared_body) : std::span<const Blob>();
    size_t size = response.body.size();
    for (const Blob& piece : shared) size += piece.size();
    std::string all_headers(server_.handler_.common_headers(peer()));
    if (!all_headers.empty()) all_headers += response.headers;
    Chain bytes;
    bytes.append(wire::encode_http1_head({.status = response.status,
                                          .content_type = response.content_type,
                                          .allow = response.allow,
                                          .keep_alive = keep,
                                          .headers = all_headers.empty() ? response.headers : all_headers,
                                          .date = wire::http_date(server_.loop_.wall())},
                                         size));
    if (!head_) {
      bytes.append(response.body);
      for (const Blob& piece : shared) bytes.append(piece);
    }
    account_.on_shared_output(bytes.shared_size());
    account_.on_written(bytes.size());
    socket_->write(std::move(bytes));
    if (socket_->unsent() > kMaxUnsent) unread_body_ = response.shared_body;
    count_input(decoder_.waiting());
    body_memory_.release();
    account_.update();
    if (!keep) return leave();
    close_in(server_.options_.idle);
    server_.connections_.flush_later(id_);
  }

  // Closes the connection after the unsent output was sent.
  void leave() {
    if (std::exchange(closing_, true)) return;
    close_in(kLongestClose);
    socket_->close_after_flush();
  }

  void close_in(Duration duration) {
    server_.loop_.cancel(timer_);
    timer_ = server_.loop_.call_at(server_.loop_.now() + duration, [this] {
      timer_ = 0;
      on_closed("the client was idle for too long");
    });
  }

  HttpServer& server_;
  const uint32_t id_;
  const Instant accepted_ = server_.loop_.now();
  std::unique_ptr<env::Connection> socket_;
  wire::Http1Decoder decoder_;
  MemoryAccount account_{server_.accounts_, *this, *socket_};
  InputReservation body_memory_;  // until the answer
  std::shared_ptr<const std::vector<Blob>> unread_body_;
  size_t input_ = 0;  // this connection's share of HttpServer::input_
  uint32_t last_request_ = 0;
  uint32_t awaited_ = 0;     // the request that has no answer yet; 0: none
  bool busy_ = false;        // from a request until flush() after its answer
  bool keep_alive_ = false;  // of the last request
  bool head_ = false;        // the last request has the method HEAD
  bool stopping_ = false;
  bool closing_ = false;
  std::optional<Instant> input_ended_;
  std::optional<node::RequesterSource> source_;  // of the request `awaited_`, until the connection ends
  Instant begun_;                                // of the last request
  env::TimerId timer_ = 0;
  env::DurationHistogram* times_ = nullptr;  // for the request `awaited_`; null: it is not timed
  Instant timed_since_;
};

HttpServer::HttpServer(env::Loop& loop, HttpHandler& handler, const HttpOptions& options)
    : loop_(loop), handler_(handler), options_(options), connections_(loop, options.max_connections) {}

HttpServer::~HttpServer() = default;

void HttpServer::accept(std::unique_ptr<env::Connection> connection) {
  if (connections_.stopping()) return;
  if (!refusal().empty()) return refusals_.add(loop_.now(), connection->peer().remote, refusal());
  connections_.add([&](uint32_t id) { return std::make_unique<Connection>(*this, id, std::move(connection)); }).start();
}

void HttpServer::answer(HttpKey key, const HttpResponse& response) {
  if (Connection* connection = connections_.find(key.connection)) connection->answer(key.request, response);
}

void HttpServer::time(HttpKey key, env::DurationHistogram& times) { connections_.find(key.connection)->time(times); }

const env::PeerInfo& HttpServer::peer(HttpKey key) const { return connections_.find(key.connection)->peer(); }

node::Requester HttpServer::requester(HttpKey key) { return connections_.find(key.connection)->requester(); }

void HttpServer::drop_requests_before(Instant instant) {
  connections_.for_each([instant](Connection& connection) { connection.drop_request_before(instant); });
}

void HttpServer::stop(Task done) {
  connections_.stop(options_.stop_grace, [](Connection& connection) { connection.stop(); }, std::move(done));
}

void HttpServer::close_all() { connections_.close_all(); }

}  // namespace witan::api
