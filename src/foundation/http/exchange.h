// Exchange: sends one request of HTTP/1 on a loop, and reads its answer.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "foundation/base/guard.h"
#include "foundation/env/dialer.h"
#include "foundation/env/timer.h"
#include "foundation/wire/http1_client.h"

namespace witan::http {

// A connection that can carry one exchange after the other.
class Connection final : private env::ConnectionHandler {
 public:
  explicit Connection(std::unique_ptr<env::Connection> stream) : stream_(std::move(stream)) { stream_->start(*this); }

  // False after the server has closed the connection, or has sent bytes without a request.
  bool is_reusable() const { return is_reusable_; }
  const env::PeerInfo& peer() const { return stream_->peer(); }

 private:
  friend class Exchange;

  void on_bytes(std::string_view bytes) override;
  bool on_input_ended() override;
  void on_closed(std::string_view reason) override;

  const std::unique_ptr<env::Connection> stream_;
  env::ConnectionHandler* reader_ = nullptr;  // null between exchanges
  bool is_reusable_ = true;
};

enum class TimeoutScope : uint8_t {
  Exchange,  // the whole answer must arrive in time
  Silence,   // each piece of the answer restarts the timeout
};

struct ExchangeOptions {
  Blob request;                     // encoded
  size_t kept_body = SIZE_MAX;      // later bytes of the answer's body are discarded
  std::optional<Duration> timeout;  // from the construction of the exchange
  TimeoutScope timeout_scope = TimeoutScope::Exchange;
  // Runs after each piece of the answer was decoded. True ends the exchange early, and an error fails the exchange.
  Function<Result<bool>(std::string_view piece, const wire::Http1Answer& so_far)> has_enough;
};

// The destructor closes the connection. No callback follows.
class Exchange final : private env::ConnectionHandler {
 public:
  // Runs once, and may destroy the exchange. Errors: Unavailable, if the request was not sent; Unknown, if the
  // connection or the time ended after the sending; Invalid, for a malformed answer; those of `has_enough`.
  using Done = Function<void(Result<wire::Http1Answer>)>;

  Exchange(env::Loop& loop, ExchangeOptions options, Done done);

  // Sends the request.
  void send(std::unique_ptr<Connection> connection);
  // Returns a callback for env::Network or env::Dialer that calls send(). The callback may outlive the exchange.
  env::Dialer::Done send_when_connected();

  // The part of the answer that has arrived, also after an error.
  const wire::Http1Answer& partial_answer() const { return decoder_.answer(); }
  // Returns the connection, so that it can be used again; null before send().
  std::unique_ptr<Connection> take_connection();

 private:
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view reason) override;
  void start_timeout();
  // Calls done_, so the caller must return at once.
  void finish(Result<wire::Http1Answer> result);

  ExchangeOptions options_;
  Done done_;  // null after the result
  wire::Http1AnswerDecoder decoder_;
  std::unique_ptr<Connection> connection_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::http
