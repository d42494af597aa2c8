#include "api/consul/router.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include "api/consul/link/protocol.h"
#include "api/consul/member_client.h"
#include "core/serving/access/access_control.h"
#include "foundation/env/activity.h"
#include "foundation/wire/consul_machine.h"
#include "foundation/wire/gzip.h"

namespace witan::api::consul {
namespace {

// The routes of the longest matching path. The routes of one path are adjacent in their table.
std::span<const Route> routes_of(std::string_view path, bool internal = false) {
  std::span<const Route> best;
  for (const auto table : route_tables()) {
    for (const Route& route : table) {
      if (route.internal && !internal) continue;
      if (!(route.path.ends_with('/') ? path.starts_with(route.path) : path == route.path)) continue;
      if (best.empty() || route.path.size() > best.front().path.size()) best = {&route, 1};
      if (route.path == best.front().path) best = {best.data(), &route + 1};
    }
  }
  return best;
}

// Removes empty segments, "." and "..", as Go's router does.
std::string clean_path(std::string_view path) {
  std::string clean;
  for (size_t start = 0; start < path.size();) {
    const std::string_view name = path.substr(start, path.find('/', start) - start);
    start += name.size() + 1;
    if (name == "..") {
      clean.resize(std::min(clean.size(), clean.rfind('/')));
    } else if (!name.empty() && name != ".") {
      clean.append("/").append(name);
    }
  }
  if (clean.empty() || path.ends_with('/')) clean += '/';
  return clean;
}

// True if only escapes, such as "%2F%2F", make the path unclean, and these are in an ID or a name. A KV key is a path.
bool has_escaped_name(const std::string& path, std::string_view target) {
  const std::string_view written = target.substr(0, target.find('?'));
  const std::span<const Route> routes = routes_of(path);
  return !routes.empty() && !path.starts_with("/v1/kv/") && written.starts_with(routes.front().path) &&
         clean_path(written) == written;
}

Reply redirect_to(std::string_view path, std::string_view target) {
  const std::string_view query = target.substr(std::min(target.size(), target.find('?')));
  Reply reply = empty_reply(301);
  reply.headers = fmt::format("Location: {}{}\r\n", wire::url_encode(path, "/:@"), query);
  return reply;
}

Reply no_route(const std::string& path, std::string_view target) {
  if (path == "/") return text_reply(200, "Consul Agent: UI disabled. Witan serves the HTTP API below /v1/.");
  if (!routes_of(path + '/').empty()) return redirect_to(path + '/', target);
  return text_reply(404,
                    path.contains("/v1/")
                        ? "Invalid URL path: not a recognized HTTP API endpoint\n"
                        : "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n");
}

Reply other_method(std::string_view method, std::span<const Route> routes) {
  Reply reply = method == "OPTIONS" ? empty_reply() : text_reply(405, fmt::format("method {} not allowed", method));
  reply.headers = "Allow: OPTIONS";
  for (const Route& route : routes) reply.headers.append(",").append(route.method);
  reply.headers += "\r\n";
  return reply;
}

bool is_for_authority(const Route& route) {
  return std::ranges::count(authority_routes(), route.path, &Route::path) > 0;
}

// As in Consul, a transaction may be at least as large as a value.
size_t body_limit_of(const Route& route, const Options& options) {
  if (route.path == "/v1/kv/") return options.max_value_bytes;
  return route.path == "/v1/txn" ? std::max(options.max_txn_bytes, options.max_value_bytes) : route.max_body;
}

Result<> check_request(const wire::Http1Request& http, const wire::Target& target, size_t max_body) {
  const auto is_set = [](std::string_view value) { return !value.empty() && value != "default"; };
  const auto enterprise = [](std::string_view where, std::string_view feature) {
    return fail(Code::Invalid, fmt::format("Invalid {} - {} are a Consul Enterprise feature", where, feature));
  };
  if (is_set(target.get("ns"))) return enterprise("query parameter: \"ns\"", "Namespaces");
  if (is_set(http.header("x-consul-namespace"))) return enterprise("header: \"X-Consul-Namespace\"", "Namespaces");
  if (is_set(target.get("partition"))) return enterprise("query parameter: \"partition\"", "Partitions");
  if (is_set(http.header("x-consul-partition"))) return enterprise("header: \"X-Consul-Partition\"", "Partitions");
  if (!target.get("peer").empty()) return fail(Code::Refused, "peering must be enabled to use this endpoint");
  if (http.body.size() <= max_body) return {};
  return fail(Code::OutOfRange,
              fmt::format("Request body({} bytes) too large, max size: {} bytes.", http.body.size(), max_body));
}

discovery::Caller caller_of(const wire::Http1Request& http, const env::PeerInfo& peer) {
  if (const std::string_view agent = http.header(kNodeHeader); is_internal(peer) && !agent.empty()) {
    return {std::string(http.header(kAddressHeader)), wire::url_decode(agent).value_or("")};
  }
  discovery::Caller caller{.address = env::parse_address(peer.remote).value_or(env::Address{peer.remote}).host,
                           .any_member = !http.header(wire::kAnyMemberHeader).empty()};
  for (const auto text : std::views::split(http.header(wire::kMachineAddressesHeader), ',')) {
    constexpr size_t kLongestAddress = 45;  // of IPv6
    if (caller.machine.size() == wire::kMaxMachineAddresses) break;
    if (text.size() <= kLongestAddress) caller.machine.emplace(text.begin(), text.end());
  }
  return caller;
}

// Equal ids of two agents only delay an answer. The address counts, so that no other machine can cause that delay.
uint64_t agent_id_of(const wire::Http1Request& http, const env::PeerInfo& peer) {
  if (!is_internal(peer) || http.header(kAcceptReferenceHeader).empty()) return 0;
  return std::hash<std::string>()(fmt::format("{} {}", env::client_of(peer.remote), http.header(kNodeHeader)));
}

// The order is Consul's.
std::string_view token_in(const wire::Http1Request& http, const wire::Target& target) {
  if (const std::string_view token = target.get("token"); !token.empty()) return token;
  if (const std::string_view token = http.header("x-consul-token"); !token.empty()) return token;
  constexpr std::string_view kScheme = "bearer ";
  const std::string_view header = http.header("authorization");
  if (!absl::EqualsIgnoreCase(std::string(header.substr(0, kScheme.size())), std::string(kScheme))) return {};
  return header.substr(std::min(header.size(), header.find_first_not_of(' ', kScheme.size())));
}

// The certificate and the port of an agent prove nothing about the clients whose requests the agent forwards.
Credentials credentials_of(const wire::Http1Request& http, const env::PeerInfo& peer, const Route& route,
                           const wire::Target& target) {
  const bool of_process = route.internal && !route.for_client;
  if (peer.alpn == kPeerProtocol) {
    if (const std::string_view relayed = http.header(kSubjectHeader); !relayed.empty()) {
      return {.subject = wire::url_decode(relayed.substr(1)).value_or("")};
    }
    if (of_process) return {.subject = std::string(auth::kMemberSubject)};
  }
  Credentials credentials{.token = std::string(token_in(http, target))};
  if (is_internal(peer)) {
    credentials.subject = of_process ? subject_of_certificate(peer) : "";
  } else if (!peer.common_name.empty()) {
    credentials.subject = subject_of_certificate(peer);
  }
  return credentials;
}

}  // namespace

std::array<std::span<const Route>, 15> route_tables() {
  return {catalog_routes(), kv_routes(),         agent_routes(),     session_routes(),  txn_routes(),
          link_routes(),    member_routes(),     operator_routes(),  acl_routes(),      authority_routes(),
          config_routes(),  federation_routes(), intention_routes(), prepared_routes(), cluster_routes()};
}

uint64_t max_body_of(const wire::Http1Request& head) {
  const std::span<const Route> routes = routes_of(std::string_view(head.target).substr(0, head.target.find('?')));
  const auto found = std::ranges::find(routes, head.method, &Route::method);
  return found == routes.end() ? 0 : found->max_body;
}

std::expected<Routed, Reply> route(const wire::Http1Request& http, const env::PeerInfo& peer, const Options& options) {
  std::optional<wire::Target> target = wire::parse_target(http.target);
  if (!target || std::ranges::any_of(target->path, absl::ascii_iscntrl)) {
    return std::unexpected(text_reply(400, "Invalid URL: it has a bad escape or a non-printable character"));
  }
  const std::string path = target->path;
  if (const std::string clean = clean_path(path); clean != path && !has_escaped_name(path, http.target)) {
    return std::unexpected(redirect_to(clean, http.target));
  }
  const std::span<const Route> routes = routes_of(path, is_internal(peer));
  if (routes.empty()) return std::unexpected(no_route(path, http.target));
  const auto found =
      std::ranges::find_if(routes, [&](auto& one) { return one.method == http.method || one.method == "*"; });
  if (found == routes.end()) return std::unexpected(other_method(http.method, routes));
  if (const Result<> valid = check_request(http, *target, body_limit_of(*found, options)); !valid) {
    return std::unexpected(error_reply(valid.error()));
  }
  if (!options.mesh.signs && is_for_authority(*found)) {
    return std::unexpected(text_reply(500, "Connect must be enabled in order to use this endpoint"));
  }
  if (path == found->path && !found->missing.empty())
    return std::unexpected(text_reply(400, std::string(found->missing)));
  if (path.starts_with("/v1/agent/health/") && http.header("accept").starts_with("text/plain"))
    target->parameters.emplace_back("format", "text");
  const Format format{wire::accepts_gzip(http.header("accept-encoding")), options.pretty || target->has("pretty")};
  Request request{.target = std::move(*target), .argument = path.substr(found->path.size()), .format = format};
  request.credentials = credentials_of(http, peer, *found, request.target);
  if (format.gzip) request.agent_id = agent_id_of(http, peer);
  // This member may be behind, and access control may be on when the request is applied.
  if (request.credentials.subject != auth::kMemberSubject) request.author.subject.clear();
  std::erase_if(request.target.parameters, [](const auto& parameter) { return parameter.first == "token"; });
  if (found->between_datacenters) request.link = std::make_shared<const env::PeerInfo>(peer);
  if (found->scope == nullptr) request.body = http.body;
  // Blocking queries without a caller are shared by all clients.
  if (found->scope == nullptr || found->hash != nullptr || found->by_caller) request.caller = caller_of(http, peer);
  return Routed{&*found, std::move(request)};
}

}  // namespace witan::api::consul
