#include "services/proxy/follower.h"

#include <utility>

#include <fmt/format.h>

#include "foundation/base/planted.h"
#include "foundation/base/printable.h"
#include "foundation/env/shared_name.h"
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
  const Code lasting = answer.status == 403 || answer.status == 404 ? Code::Refused : Code::Invalid;
  return {lasts ? lasting : Code::Unavailable,
          fmt::format("status {} ({})", answer.status, answer.body.substr(0, 500))};
}

}  // namespace

Follower::Follower(Context& context, std::string target, std::string subject, Handlers handlers)
    : context_(context), target_(std::move(target)), subject_(std::move(subject)), handlers_(std::move(handlers)),
      is_refused_(context.lost_certificate), timer_(context.loop) {
  timer_.start({}, [this] { ask(); });
}

void Follower::ask() {
  const env::Address server = machine_.value_or(context_.servers[server_]);
  std::string target = target_ + (is_refused_ ? "consistent" : "stale");
  if (!position_.empty()) target += fmt::format("&{}&wait={}s", position_, kWait / seconds(1));
  wire::Http1Call call{.method = "GET", .url = {.authority = server.text(), .target = std::move(target)}};
  sent_token_ = context_.token;
  if (!context_.token.empty()) call.set_default("X-Consul-Token", context_.token);
  context_.machine.describe_in(call);
  const Result<std::string> request = wire::encode_http1_call(std::move(call));
  if (!request) return finish(request.error());

  const Duration timeout = position_.empty() ? 2 * kGrace : kWait + kGrace;
  exchange_.emplace(context_.loop,
                    http::ExchangeOptions{.request = Blob(*request), .kept_body = kMaxAnswer, .timeout = timeout},
                    [this](const Result<wire::Http1Answer>& answer) { on_answer(answer); });
  context_.api.connect(context_.loop, server, kConnectTimeout, exchange_->send_when_connected());
}

void Follower::on_answer(const Result<wire::Http1Answer>& answer) {
  if (answer && exchange_)
    machine_ = env::at_same_machine(context_.servers[server_], exchange_->take_connection()->peer());
  exchange_.reset();
  if (!answer) return finish(fail(Code::Unavailable, answer.error().message));
  if (context_.token_after && answer->status == 403 && answer->body.starts_with("ACL not found")) {
    context_.token = context_.token_after(sent_token_);
    if (context_.token != sent_token_) return timer_.start({}, [this] { ask(); });
  }
  if (wire::is_final_refusal(*answer) && !planted(Bug::ProxyTakesRefusalForOutage)) return refuse(*answer);
  finish(take(*answer));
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
  if (answer.header("x-consul-knownleader") == "false") change_server();
  return {};
}

void Follower::finish(const Result<>& result) {
  if (result) {
    failures_ = 0;
    failure_.end();
    if (!problem_.empty()) context_.log.info("reading {} again", subject_);
    problem_.clear();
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
  change_server();
  ++failures_;
  failure_.set_raised(true);
  const bool is_new_round = failures_ % env::attempts_for(context_.servers) == 0;
  timer_.start(is_new_round ? milliseconds(context_.rng.between(250, 750)) : kLeastInterval, [this] { ask(); });
  if (handlers_.on_failure) handlers_.on_failure(error);
}

void Follower::change_server() {
  server_ = (server_ + 1) % context_.servers.size();
  machine_.reset();
}

}  // namespace witan::proxy
