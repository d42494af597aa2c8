#include "services/proxy/follower.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/planted.h"
#include "foundation/base/printable.h"
#include "foundation/env/tls_rejection.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/url.h"

namespace witan::proxy {
namespace {

// A server that hangs is left after the sum of the first two.
constexpr Duration kWait = seconds(10);
constexpr Duration kGrace = seconds(5);
constexpr Duration kConnectTimeout = seconds(2);
constexpr Duration kLeastInterval = milliseconds(50);  // bounds the work of a flapping service
constexpr Duration kPollInterval = seconds(1);
constexpr size_t kMaxAnswer = size_t{64} << 20;

Error error_of_status(const wire::Http1Answer& answer) {
  const bool lasts =
      answer.status >= 400 && answer.status < 500 && answer.status != 429 && !wire::is_unconfirmed_refusal(answer);
  return {lasts ? Code::Invalid : Code::Unavailable,
          fmt::format("status {} ({})", answer.status, answer.body.substr(0, 500))};
}

}  // namespace

Follower::Follower(Context& context, std::string target, std::string subject, Handlers handlers)
    : context_(context), target_(std::move(target)), subject_(std::move(subject)), handlers_(std::move(handlers)),
      is_refused_(context.lost_certificate), timer_(context.loop) {
  timer_.start({}, [this] { ask(); });
}

void Follower::ask() {
  context_.api.connect(context_.loop, context_.servers[server_], kConnectTimeout, guard_.wrap([this](auto connection) {
    connection ? send(std::move(*connection)) : finish(fail(Code::Unavailable, connection.error().message));
  }));
}

void Follower::send(std::unique_ptr<env::Connection> connection) {
  const std::string wait = position_.empty() ? "" : fmt::format("&{}&wait={}s", position_, kWait / seconds(1));
  Chain request;
  request.append(fmt::format("GET {}{}{} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{}\r\n", target_,
                             is_refused_ ? "consistent" : "stale", wait, context_.servers[server_].text(),
                             context_.token.empty() ? "" : "X-Consul-Token: " + context_.token + "\r\n"));
  decoder_.emplace("GET", kMaxAnswer);
  connection_ = std::move(connection);
  connection_->start(*this);
  connection_->write(std::move(request));
  timer_.start(position_.empty() ? 2 * kGrace : kWait + kGrace, [this] { on_closed("no answer in time"); });
}

void Follower::on_bytes(std::string_view bytes) {
  const Result<bool> complete = decoder_->feed(bytes);
  if (!complete) return on_closed(complete.error().message);
  if (!*complete) return;
  const wire::Http1Answer& answer = decoder_->answer();
  if (wire::is_final_refusal(answer) && !planted(Bug::ProxyTakesRefusalForOutage)) return refuse(answer);
  finish(take(answer));
}

void Follower::refuse(const wire::Http1Answer& answer) {
  if (!is_refused_) problem_.clear();  // so that the refusal is also logged after an outage
  is_refused_ = true;
  position_.clear();
  finish(error_of_status(answer));
  if (handlers_.on_refusal) handlers_.on_refusal();
}

Result<> Follower::take(const wire::Http1Answer& answer) {
  if (answer.status != 200 && (answer.status != 404 || !handlers_.accepts_missing)) return error_of_status(answer);
  is_refused_ = false;
  TRY(handlers_.on_answer(answer));
  const std::string_view hash = answer.header("x-consul-contenthash");
  const std::string_view index = answer.header("x-consul-index");
  position_ = hash.empty() ? "index=" + wire::url_encode(index) : "hash=" + wire::url_encode(hash);
  if (handlers_.polls || (hash.empty() && index.empty())) position_.clear();
  // A member without a leader may be cut off from newer data.
  if (answer.header("x-consul-knownleader") == "false") server_ = (server_ + 1) % context_.servers.size();
  return {};
}

void Follower::finish(const Result<>& result) {
  connection_.reset();
  decoder_.reset();
  if (result) {
    failures_ = 0;
    if (!std::exchange(problem_, "").empty()) context_.log.info("reading {} again", subject_);
    return timer_.start(position_.empty() ? kPollInterval : kLeastInterval, [this] { ask(); });
  }
  const Error error{result.error().code,
                    printable(fmt::format("cannot read {} from {}: {}", subject_, context_.servers[server_].text(),
                                          result.error().message))};
  // A rejection of TLS often follows the restart of a server, whose error would otherwise be the only one in the log.
  const bool is_new_rejection = env::is_tls_rejection(error.message) && !env::is_tls_rejection(problem_);
  if (problem_.empty() || is_new_rejection) {
    context_.log.warn("{}; trying again", error.message);
    problem_ = error.message;
  }
  server_ = (server_ + 1) % context_.servers.size();
  const bool is_new_round = ++failures_ % context_.servers.size() == 0;
  timer_.start(is_new_round ? milliseconds(context_.rng.between(250, 750)) : kLeastInterval, [this] { ask(); });
  if (handlers_.on_failure) handlers_.on_failure(error);
}

}  // namespace witan::proxy
