#include "foundation/http/consul_client.h"

#include <cstdlib>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/http/blocking_exchange.h"
#include "foundation/http/consul_error.h"
#include "foundation/os/name_service.h"
#include "foundation/os/network.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::http {
namespace {

constexpr size_t kMaxConsulAnswer = size_t{1} << 30;

// A server that drops packets delays each request by this time, if the list has a further server.
constexpr Duration kFailoverTimeout = seconds(2);

Result<bool> check_size(std::string_view /*piece*/, const wire::Http1Answer& answer) {
  if (answer.body.size() > kMaxConsulAnswer) return fail(Code::Unknown, "the answer is larger than 1 GiB");
  return false;
}

// Only a request that was not sent goes to the next server, so that no write is applied twice.
Result<wire::Http1Answer> send_to_any(const ConsulClient& client, wire::Http1Call call, Duration timeout) {
  std::string errors;
  std::vector<env::Address> servers = client.servers;
  if (servers.size() == 1) servers.resize(os::attempts_for(servers.front()), client.servers.front());
  for (const env::Address& server : servers) {
    call.url.authority = server.text();
    const Blob request(TRY(wire::encode_http1_call(call)));
    const Duration connect_timeout = &server == &servers.back() ? client.timeout : kFailoverTimeout;
    os::Network network;
    os::Loop loop("consul");
    const auto connect = [&](auto done) {
      client.tls.connect(network, loop, server, connect_timeout, std::move(done));
    };
    Result<wire::Http1Answer> answer =
        run_exchange(loop, {.request = request, .timeout = timeout, .has_enough = check_size}, client.stop, connect);
    if (answer) return answer;
    if (errors != answer.error().message) errors += (errors.empty() ? "" : "; ") + answer.error().message;
    if (answer.error().code != Code::Unavailable) break;
  }
  return fail(Code::Unknown, errors);
}

}  // namespace

ConsulUrl::ConsulUrl(std::string_view path) : text_("/v1/" + wire::url_encode(path, "/")) {}

ConsulUrl& ConsulUrl::with(std::string_view name, std::string_view value) {
  text_ += fmt::format("{}{}={}", text_.contains('?') ? '&' : '?', name, wire::url_encode(value));
  return *this;
}

ConsulUrl& ConsulUrl::blocking(uint64_t index, Duration wait) {
  if (index == 0 || wait <= Duration::zero()) return *this;
  wait_ = wait;
  return with("index", index).with("wait", wire::duration_text(wait));
}

Result<ConsulAnswer> ConsulClient::call(std::string_view method, ConsulUrl url, std::string_view body) const {
  if (!datacenter.empty()) url.with("dc", datacenter);
  if (stale) url.with("stale");
  wire::Http1Call request{.method = std::string(method), .url = {.target = url.text()}, .body = std::string(body)};
  if (!token.empty()) request.set_default("X-Consul-Token", token);
  wire::Http1Answer received = TRY(send_to_any(*this, std::move(request), timeout + url.wait()));
  const uint64_t index = std::strtoull(std::string(received.header("x-consul-index")).c_str(), nullptr, 10);
  ConsulAnswer answer{.status = received.status, .index = index, .body = std::move(received.body)};
  answer.is_filtered = received.header("x-consul-results-filtered-by-acls") == "true";
  answer.default_policy = received.header("x-consul-default-acl-policy");
  if (answer.status == 200) return answer;
  if (answer.status == 404 && method == "GET" && url.text().starts_with("/v1/kv/")) {
    answer.body = "[]";
    return answer;
  }
  absl::StripAsciiWhitespace(&answer.body);
  return consul_error(answer.status, answer.body);
}

Result<KvPairs> ConsulClient::read(const ConsulUrl& url) const {
  const ConsulAnswer answer = TRY(call("GET", url));
  const wire::JsonDocument document(answer.body);
  KvPairs out{.index = answer.index};
  for (const wire::Json in : document.root().items()) {
    KvPair pair{.key = in["Key"].text(),
                .session = in["Session"].text(),
                .flags = in["Flags"].number<uint64_t>(),
                .create_index = in["CreateIndex"].number<uint64_t>(),
                .modify_index = in["ModifyIndex"].number<uint64_t>(),
                .lock_index = in["LockIndex"].number<uint64_t>()};
    if (!absl::Base64Unescape(in["Value"].text(), &pair.value)) return fail(Code::Invalid, "a value is not in base64");
    out.pairs.push_back(std::move(pair));
  }
  TRY(document.check());
  return out;
}

Result<bool> ConsulClient::change(std::string_view method, const ConsulUrl& url, std::string_view body) const {
  return TRY(call(method, url, body)).body.starts_with("true");
}

}  // namespace witan::http
