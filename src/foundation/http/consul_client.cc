#include "foundation/http/consul_client.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "foundation/env/shared_name.h"
#include "foundation/http/blocking_exchange.h"
#include "foundation/http/consul_error.h"
#include "foundation/http/kept_connection.h"
#include "foundation/os/address_order.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/name_service.h"
#include "foundation/os/network.h"
#include "foundation/os/pause.h"
#include "foundation/wire/consul_refusal.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::http {
namespace {

constexpr size_t kMaxConsulAnswer = size_t{1} << 30;

// A server that drops packets delays each request by this time, if the list has a further server.
constexpr Duration kFailoverTimeout = seconds(2);
constexpr Duration kPauseAfterRefusal = milliseconds(250);

Result<bool> check_size(std::string_view /*piece*/, const wire::Http1Answer& answer) {
  if (answer.body.size() > kMaxConsulAnswer) return fail(Code::Unknown, "the answer is larger than 1 GiB");
  return false;
}

struct ConsulTimeouts {
  Duration connection;
  Duration answer;
};

struct ConsulAttempt {
  Result<wire::Http1Answer> answer;  // errors: those of Exchange
  bool is_refused = false;           // no process listens
};

// Afterwards, `server` prefers the machine that has taken the connection.
ConsulAttempt send_to(const ConsulClient& client, env::Address& server, wire::Http1Call& call,
                      ConsulTimeouts timeouts) {
  call.url.authority = server.text();
  call.keeps_connection = client.kept != nullptr;
  const Result<std::string> request = wire::encode_http1_call(call);
  if (!request) return {request.error()};
  const std::shared_ptr<KeptConnection> line =
      client.kept != nullptr ? client.kept : std::make_shared<KeptConnection>();
  std::unique_ptr<Connection> connection = line->take(server.text());
  std::string remote;
  bool is_refused = false;
  const auto connect = [&](env::Dialer::Done done) {
    auto on_connected = [&, done = std::move(done)](Result<std::unique_ptr<env::Connection>> made) mutable {
      is_refused = !made && made.error().code == Code::Refused;
      if (made) remote = (*made)->peer().remote;
      if (made) server = env::at_same_machine(server, (*made)->peer());
      done(std::move(made));
    };
    client.tls.connect(line->network, line->loop, server, timeouts.connection, std::move(on_connected));
  };
  Result<wire::Http1Answer> answer =
      run_exchange(line->loop, {.request = Blob(*request), .timeout = timeouts.answer, .has_enough = check_size},
                   client.stop, connect, &connection);
  if (answer && answer->header("connection") != "close") line->keep(server.text(), std::move(connection));
  // The loop of a failed request may still have callbacks that refer to this function.
  if (!answer && client.kept != nullptr) client.kept.reset();
  // A refusal is not recorded, because it costs the next request no time.
  if (!answer && !is_refused && !client.stop.stop_requested()) {
    os::failed_addresses().add(server.text());
    if (!remote.empty()) os::failed_addresses().add(remote);
  }
  return {std::move(answer), is_refused};
}

// True for a request such as `consul leave`, which must not go to a healthy server in place of the named one.
bool is_about_the_server(const ConsulClient& client, std::string_view target) {
  if (target.starts_with("/v1/agent/maintenance")) return !client.machine.any_member;
  constexpr std::string_view kRoutes[] = {"/v1/agent/leave", "/v1/agent/reload", "/v1/agent/token/", "/v1/agent/join/"};
  return std::ranges::any_of(kRoutes, [&](std::string_view route) { return target.starts_with(route); });
}

// Returns the servers in the order in which a request tries them. A request about the server keeps the given order, and
// begins at the lowest address of a name, so that two commands mean the same member.
std::vector<env::Address> servers_for(const ConsulClient& client, std::string_view target) {
  std::vector<env::Address> servers = client.servers;
  if (servers.empty()) return servers;
  if (!is_about_the_server(client, target)) {
    std::ranges::rotate(servers, servers.begin() + static_cast<ptrdiff_t>(client.first % servers.size()));
    std::vector<env::Address> failed;
    for (const env::Address& one : std::exchange(servers, {}))
      (os::failed_addresses().failed_at(one.text()) ? failed : servers).push_back(one);
    servers.insert(servers.end(), failed.begin(), failed.end());
  } else if (env::may_name_several(servers.front())) {
    const std::vector<std::string> hosts = os::addresses_of_host(servers.front().host);
    const auto rank = [&](const std::string& one) {
      return std::pair(one.contains(':') != hosts[0].contains(':'), one);
    };
    if (!hosts.empty()) servers.front().preferred = std::ranges::min(hosts, {}, rank);
  }
  return servers;
}

// Only a request that was not sent goes to the next server, so that no write is applied twice. The result is refused if
// any server has refused, and none has got the request.
ConsulAttempt try_each_server(const ConsulClient& client, wire::Http1Call& call, Duration timeout) {
  std::string errors;
  bool is_refused = false;
  const std::vector<env::Address> servers = servers_for(client, call.url.target);
  const size_t attempts = env::attempts_for(servers);
  for (size_t attempt = 0; attempt < attempts; ++attempt) {
    env::Address server = servers[attempt % servers.size()];
    if (attempt > 0) server.preferred.clear();
    const Duration connect_timeout = attempt + 1 == attempts && !is_refused ? client.timeout : kFailoverTimeout;
    ConsulAttempt made = send_to(client, server, call, {connect_timeout, timeout});
    if (made.answer) return made;
    const Error& error = made.answer.error();
    if (!errors.contains(error.message)) errors += (errors.empty() ? "" : "; ") + error.message;
    if (error.code != Code::Unavailable) return {fail(Code::Unknown, errors)};
    is_refused |= made.is_refused;
  }
  return {fail(Code::Unknown, errors), is_refused};
}

// An agent or a development server on this machine never refuses for a while, so its absence is reported at once.
Result<wire::Http1Answer> send_to_any(const ConsulClient& client, wire::Http1Call& call, Duration timeout) {
  const bool is_local = client.servers.size() == 1 && client.servers.front().is_loopback();
  const Instant end = os::boot_now() + (is_local ? Duration::zero() : std::min(client.timeout, env::kOutwaitRefusal));
  for (;;) {
    const bool is_last = os::boot_now() >= end;
    ConsulAttempt made = try_each_server(client, call, timeout);
    if (!made.is_refused || is_last) return std::move(made.answer);
    const bool goes_on = os::pause_for(kPauseAfterRefusal, client.stop);
    if (!goes_on) return std::move(made.answer);
  }
}

// The question comes before the request, because a write to a member that hangs would have an unknown outcome, and
// because a member without a leader keeps a request for seconds. The route needs no token.
std::optional<env::Address> find_server_with_leader(const ConsulClient& client) {
  wire::Http1Call question{.method = "GET", .url = {.target = "/v1/status/leader"}};
  const Duration timeout = std::min(client.timeout, kFailoverTimeout);
  const std::vector<env::Address> servers = servers_for(client, question.url.target);
  for (size_t attempt = 0; attempt < env::attempts_for(servers); ++attempt) {
    env::Address server = servers[attempt % servers.size()];
    const Result<wire::Http1Answer> answer = send_to(client, server, question, {timeout, timeout}).answer;
    if (answer && answer->status < 500 && !answer->body.starts_with(R"("")")) return server;
  }
  return std::nullopt;
}

bool is_certainly_not_applied(const Result<wire::Http1Answer>& answer) {
  if (!answer) return answer.error().code == Code::Unavailable;
  return !answer->header(wire::kNotAppliedHeader).empty() || wire::is_unconfirmed_refusal(*answer);
}

// Sends the request to `server`, and keeps that server for later requests unless it fails or has lost its leader.
Result<wire::Http1Answer> send_and_judge(const ConsulClient& client, env::Address server, wire::Http1Call& call,
                                         Duration timeout) {
  Result<wire::Http1Answer> answer = send_to(client, server, call, {kFailoverTimeout, timeout}).answer;
  const bool is_good = answer && answer->status < 500 && !is_certainly_not_applied(answer) &&
                       answer->header("x-consul-knownleader") != "false";
  client.chosen->set(is_good ? std::optional(server) : std::nullopt);
  return answer;
}

Result<wire::Http1Answer> send_to_cluster(const ConsulClient& client, wire::Http1Call call, Duration timeout) {
  const bool has_choice = env::attempts_for(client.servers) > 1 && !is_about_the_server(client, call.url.target);
  if (!has_choice || client.stale) return send_to_any(client, call, timeout);
  std::optional<env::Address> server = client.chosen->get();
  // A copy of the client may have other servers.
  if (!server || std::ranges::count(client.servers, server->text(), &env::Address::text) == 0) {
    server = find_server_with_leader(client);
  }
  if (!server) return send_to_any(client, call, timeout);
  Result<wire::Http1Answer> answer = send_and_judge(client, *server, call, timeout);
  if (is_certainly_not_applied(answer)) {
    server = find_server_with_leader(client);
    if (server) answer = send_and_judge(client, *server, call, timeout);
  }
  if (answer) return answer;
  if (is_certainly_not_applied(answer)) return send_to_any(client, call, timeout);
  return fail(Code::Unknown, answer.error().message);
}

Result<wire::Http1Answer> send_with_token(const ConsulClient& client, const std::string& token, wire::Http1Call call,
                                          Duration timeout) {
  if (!token.empty()) call.set_default("X-Consul-Token", token);
  return send_to_cluster(client, std::move(call), timeout);
}

// A request with an unknown token was not applied, so a write can be repeated, too.
Result<wire::Http1Answer> send_with_renewal(const ConsulClient& client, wire::Http1Call call, Duration timeout) {
  const bool is_renewable = client.renewal != nullptr && client.renewal->covers(client.token);
  if (!is_renewable) return send_with_token(client, client.token, std::move(call), timeout);
  const std::string used = client.renewal->latest();
  Result<wire::Http1Answer> answer = send_with_token(client, used, call, timeout);
  if (!answer || answer->status != 403) return answer;
  if (consul_error_kind(consul_error(answer->status, answer->body)) != ConsulErrorKind::AclNotFound) return answer;
  const std::string fresh = client.renewal->token_after(used);
  if (fresh == used) return answer;
  return send_with_token(client, fresh, std::move(call), timeout);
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

ConsulClient ConsulClient::with_one_connection() const {
  ConsulClient copy = *this;
  copy.kept = std::make_shared<KeptConnection>();
  return copy;
}

Result<ConsulAnswer> ConsulClient::call(std::string_view method, ConsulUrl url, std::string_view body) const {
  if (!datacenter.empty()) url.with("dc", datacenter);
  if (stale) url.with("stale");
  wire::Http1Call request{.method = std::string(method), .url = {.target = url.text()}, .body = std::string(body)};
  machine.describe_in(request);
  wire::Http1Answer received = TRY(send_with_renewal(*this, std::move(request), timeout + url.wait()));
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
