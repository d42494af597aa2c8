#include "api/consul/login/key_fetch.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "foundation/env/timer.h"
#include "foundation/http/exchange.h"

namespace witan::api::consul {

namespace {

constexpr size_t kMaxKeyDocument = 1 << 20;
constexpr int kMaxKeyRequests = 6;  // two documents, and redirects

std::string login_at(const wire::HttpUrl& proxy) { return "Basic " + absl::Base64Escape(proxy.credentials); }

std::string tunnel_request(const env::Address& server, const wire::HttpUrl& proxy) {
  const std::string login = proxy.credentials.empty() ? "" : "Proxy-Authorization: " + login_at(proxy) + "\r\n";
  return fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n{1}\r\n", wire::url_encode(server.text(), ":[]"), login);
}

class KeyFetch final : public env::Operation {
 public:
  KeyFetch(env::Loop& loop, env::Dialer& dialer, KeyServer server, discovery::ProxyVariables proxies, KeysFetched done)
      : loop_(loop), dialer_(dialer), server_(std::move(server)), proxies_(std::move(proxies)), done_(std::move(done)),
        timer_(loop) {
    std::string url = server_.url;
    if (server_.is_issuer) url += fmt::format("{}.well-known/openid-configuration", url.ends_with('/') ? "" : "/");
    timer_.start({}, [this, url] { request(wire::parse_http_url(url)); });
  }

 private:
  void request(const Result<wire::HttpUrl>& url) {
    if (!url) return finish(url.error());
    if (url_.tls && !url->tls) return finish(fail(Code::Refused, "it refers to a URL without TLS"));
    ++requests_;
    if (requests_ > kMaxKeyRequests) return finish(fail(Code::Refused, "it redirects too often"));
    url_ = *url;
    const std::optional<wire::HttpUrl> proxy = proxy_for(url_, proxies_);
    wire::Http1Call call{.method = "GET", .url = url_};
    if (proxy && !url_.tls) {
      call.url.target.insert(0, "http://" + url_.authority);
      if (!proxy->credentials.empty()) call.set_default("Proxy-Authorization", login_at(*proxy));
    }
    const Result<std::string> bytes = wire::encode_http1_call(call);
    if (!bytes) return finish(bytes.error());
    const auto check_size = [](std::string_view, const wire::Http1Answer& so_far) -> Result<bool> {
      if (so_far.body.size() > kMaxKeyDocument) return fail(Code::Refused, "its answer is larger than 1 MiB");
      return false;
    };
    exchange_.emplace(
        loop_, http::ExchangeOptions{.request = Blob(*bytes), .has_enough = check_size},
        [this](const Result<wire::Http1Answer>& answer) { timer_.start({}, [this, answer] { on_answer(answer); }); });
    std::optional<env::DialTls> tls;
    if (url_.tls) tls = {.server_name = url_.host, .authorities = server_.authorities};
    if (tls && proxy) tls->tunnel_request = tunnel_request({url_.host, url_.port}, *proxy);
    const wire::HttpUrl& first_hop = proxy ? *proxy : url_;
    dial_ = dialer_.dial({first_hop.host, first_hop.port}, std::move(tls), exchange_->send_when_connected());
  }

  void on_answer(const Result<wire::Http1Answer>& answer) {
    if ((!answer || answer->status >= 400) && proxy_for(url_, proxies_)) {
      proxy_failure_ =
          "; through the proxy: " + (answer ? fmt::format("status {}", answer->status) : answer.error().message);
      proxies_ = {};
      --requests_;
      return request(url_);
    }
    if (!answer) return finish(answer.error());
    if (answer->status / 100 == 3) return request(resolve_http_url(url_, answer->location));
    if (answer->status != 200)
      return finish(fail(Code::Refused, fmt::format("it answers with status {}", answer->status)));
    if (!server_.is_issuer) return finish(KeySet::of_jwks(answer->body));
    server_.is_issuer = false;
    const wire::JsonDocument document(answer->body);
    if (document.root()["issuer"].text() != server_.url)
      return finish(fail(Code::Refused, "its issuer differs from OIDCDiscoveryURL"));
    announced_algorithms_ = document.root()["id_token_signing_alg_values_supported"].texts();
    if (announced_algorithms_.empty()) announced_algorithms_ = {"RS256"};
    request(wire::parse_http_url(document.root()["jwks_uri"].text()));
  }

  // May destroy this object.
  void finish(Result<KeySet> keys) {
    if (!keys) keys.error().message += proxy_failure_;
    if (keys && server_.chooses_algorithms) keys->keep_algorithms(announced_algorithms_);
    std::exchange(done_, nullptr)(std::move(keys));
  }

  env::Loop& loop_;
  env::Dialer& dialer_;
  KeyServer server_;
  discovery::ProxyVariables proxies_;  // empty after a failure of the proxy
  std::string proxy_failure_;
  wire::Texts announced_algorithms_;
  KeysFetched done_;
  wire::HttpUrl url_;  // of the last request
  int requests_ = 0;
  std::optional<http::Exchange> exchange_;
  std::unique_ptr<env::Operation> dial_;
  env::Timer timer_;
};

}  // namespace

std::unique_ptr<env::Operation> fetch_keys(env::Loop& loop, env::Dialer& dialer, KeyServer server,
                                           discovery::ProxyVariables proxies, KeysFetched done) {
  return std::make_unique<KeyFetch>(loop, dialer, std::move(server), std::move(proxies), std::move(done));
}

}  // namespace witan::api::consul
