#include "program/cli/operators/watch_handler.h"

#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/dialer.h"
#include "foundation/os/loop.h"
#include "foundation/wire/http1_client.h"

namespace witan::cli {
namespace {

// Sends one request on a new connection, and waits for the status of the answer.
class HandlerExchange final : private env::ConnectionHandler {
 public:
  explicit HandlerExchange(const Watch::HttpHandler& handler) : handler_(handler), decoder_(handler.method, 0) {}

  Result<> run(const wire::HttpUrl& url, std::string_view request, const std::stop_token& stop) {
    request_.append(request);
    std::optional<env::DialTls> tls;
    if (url.tls) tls = env::DialTls{.server_name = url.host, .verify = !handler_.tls_skip_verify, .protocol = ""};
    loop_.post([&] {
      dial_ = dialer_->dial({url.host, url.port}, tls, [this](auto made) { on_connected(std::move(made)); });
    });
    loop_.call_at(loop_.now() + handler_.timeout, [this] { end(fail(Code::Unknown, "no answer in time")); });
    const std::stop_callback cancel(stop, [this] { loop_.post([this] { end(fail(Code::Unknown, "cancelled")); }); });
    loop_.run();
    return *result_;
  }

 private:
  void on_connected(Result<std::unique_ptr<env::Connection>> made) {
    if (!made) return end(fail(Code::Unknown, made.error().message));
    connection_ = std::move(*made);
    connection_->start(*this);
    connection_->write(std::move(request_));
  }
  void on_bytes(std::string_view bytes) override {
    if (result_) return;
    const Result<bool> whole = decoder_.feed(bytes);
    if (!whole) return end(fail(Code::Unknown, whole.error().message));
    if (*whole) on_closed("");
  }
  void on_closed(std::string_view /*reason*/) override {
    const unsigned status = decoder_.answer().status;
    if (status == 0) return end(fail(Code::Unknown, "the connection ended without an answer"));
    end(status / 100 == 2 ? Result<>() : fail(Code::Refused, fmt::format("the answer has the status {}", status)));
  }
  void end(Result<> result) {
    if (!result_) result_.emplace(std::move(result));
    loop_.stop();
  }

  const Watch::HttpHandler& handler_;
  os::Loop loop_{"watch"};
  const std::unique_ptr<env::Dialer> dialer_ = os::make_dialer(loop_, 0);
  std::unique_ptr<env::Operation> dial_;
  std::unique_ptr<env::Connection> connection_;
  Chain request_;
  wire::Http1AnswerDecoder decoder_;
  std::optional<Result<>> result_;
};

}  // namespace

Job watch_job(const Watch& watch, const WatchUpdate& update, const std::stop_token& stop) {
  Job job;
  job.words = watch.args;
  if (watch.args.empty()) {
    const char* shell = std::getenv("SHELL");  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
    job.words = {shell == nullptr || *shell == '\0' ? "/bin/sh" : shell, "-c", watch.script};
  }
  job.variables = {fmt::format("CONSUL_INDEX={}", update.index)};
  job.input = update.json + '\n';
  job.stop = stop;
  job.notice = milliseconds(500);
  job.survivors = os::Survivors::All;
  return job;
}

Result<> call_watch_handler(const Watch::HttpHandler& handler, const WatchUpdate& update, const std::stop_token& stop) {
  const wire::HttpUrl url = TRY(wire::parse_http_url(handler.url));
  wire::Http1Call call{handler.method, url, handler.headers, update.json + '\n'};
  call.set_default("Content-Type", "application/json");
  call.set_default("X-Consul-Index", std::to_string(update.index));
  const std::string request = TRY(wire::encode_http1_call(std::move(call)));
  return HandlerExchange(handler).run(url, request, stop);
}

}  // namespace witan::cli
