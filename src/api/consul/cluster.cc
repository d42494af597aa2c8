// The endpoints that describe the cluster, and the endpoints of the features that are switched off.
#include <algorithm>
#include <iterator>

#include <absl/time/time.h>

#include "api/consul/routes.h"
#include "base/certificate.h"
#include "base/json.h"
#include "discovery/registration.h"

namespace witan::api::consul {
namespace {

// Empty without a leader. Scripts wait for a leader before they use a member, so the view must be ready, too.
std::string leader_address(const View& view) {
  const auto& members = view.membership().members;
  const auto leader = std::ranges::find(members, view.membership().leader, &registry::Member::name);
  return view.ready() && leader != members.end() ? leader->address.text() : "";
}

Result<Reply> status_leader(const Request&, const View& view) { return json_reply(json_string(leader_address(view))); }

Result<Reply> status_peers(const Request&, const View& view) {
  wire::Texts peers;
  for (const registry::Member& member : view.membership().members) peers.push_back(member.address.text());
  return json_reply(wire::JsonWriter().value(peers).take());
}

// The protocol numbers are those of kConsulVersion. Status 1 means alive.
std::string member_json(const registry::Member& member, const std::string& dc) {
  const wire::TextMap tags = {{"acls", "0"},
                              {"build", std::string(kConsulVersion) + ":witan"},
                              {"dc", dc},
                              {"id", member.id},
                              {"port", std::to_string(member.address.port)},
                              {"raft_vsn", "3"},
                              {"role", "consul"},
                              {"segment", ""},
                              {"vsn", "2"},
                              {"vsn_min", "2"},
                              {"vsn_max", "3"}};
  wire::JsonWriter out;
  out.open('{').field("Name", member.name).field("Addr", member.address.host).field("Port", member.address.port);
  out.field("Tags", tags).field("Status", 1).field("ProtocolMin", 1).field("ProtocolMax", 5).field("ProtocolCur", 2);
  return out.field("DelegateMin", 2).field("DelegateMax", 5).field("DelegateCur", 4).close('}').take();
}

Result<Reply> agent_members(const Request& request, const View& view) {
  const bool wan = !request.target.get("wan").empty();
  return list_reply(view.membership().members, request.target.get("filter"),
                    [wan, dc = view.options().datacenter](registry::Member member) {
                      if (wan) member.name += '.' + dc;
                      return member_json(member, dc);
                    });
}

// Describes the node of the caller, because clients use its name in further requests.
Result<Reply> agent_self(const Request& request, const View& view) {
  const Options& options = view.options();
  const AgentNode node = agent_node(view, request.caller);
  const auto& members = view.membership().members;
  const auto found = std::ranges::find(members, node.name, &registry::Member::name);
  const auto self = found != members.end() ? *found : registry::Member{.name = node.name, .address = {node.address}};
  const bool leads = view.membership().leader == options.name;
  wire::JsonWriter out;
  out.open('{').key("Config").open('{').field("Datacenter", options.datacenter);
  out.field("PrimaryDatacenter", options.datacenter).field("NodeName", self.name).field("NodeID", self.id);
  out.field("Revision", "witan").field("Server", true).field("Version", kConsulVersion);
  out.field("BuildDate", "1970-01-01T00:00:01Z").close('}');
  out.key("DebugConfig").open('{').field("Datacenter", options.datacenter).field("NodeName", self.name);
  out.field("SessionTTLMin", options.min_session_ttl).field("ACLsEnabled", false).field("ConnectEnabled", false);
  out.field("AdvertiseAddrLAN", node.address).field("GRPCPort", -1).field("GRPCTLSPort", -1).close('}');
  out.key("Coord").raw("null").key("Member").raw(member_json(self, options.datacenter));
  out.key("Stats").open('{').key("consul").open('{').field("acl", "disabled").field("server", "true");
  out.field("leader", leads ? "true" : "false").field("leader_addr", leader_address(view)).close('}');
  out.key("raft").open('{').field("state", leads ? "Leader" : "Follower").close('}').close('}');
  return json_reply(out.key("Meta").raw("{}").close('}').take());
}

std::string time_text(WallTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(time.ms), absl::UTCTimeZone());
}

Result<Reply> agent_metrics(const Request& request, Draft& draft) {
  if (request.target.get("format") == "prometheus") {
    return text_reply(415, "Prometheus is not enabled on this port; scrape /metrics on the port for etcd clients");
  }
  const View& view = draft.view();
  wire::JsonWriter out;
  out.open('{').field("Timestamp", time_text(draft.now())).key("Gauges").open('[');
  for (const auto& [name, value] : {std::pair("consul.members.servers", view.membership().members.size()),
                                    std::pair("consul.state.service_instances", view.catalog().service_count())}) {
    out.open('{').field("Name", name).field("Value", value).key("Labels").raw("{}").close('}');
  }
  out.close(']');
  for (const std::string_view list : {"Points", "Counters", "Samples"}) out.key(list).raw("[]");
  return json_reply(out.close('}').take());
}

// ---- The root certificate. Test harnesses wait for one before they use a server.

Result<Reply> create_ca_root(const Request&, Draft& draft) {
  if (draft.get(kCaRoot)) return empty_reply();
  const std::string cluster = uuid_text(draft.view().membership().cluster_id, draft.rng().next());
  const WallTime from{draft.now().ms - 60'000};
  const WallTime until{from.ms + std::chrono::days(3650) / milliseconds(1)};
  const RootCertificate root = TRY(make_root_certificate("Witan CA", "spiffe://" + cluster + ".consul", from, until));
  wire::JsonWriter out;
  out.open('{')
      .field("ActiveRootID", root.fingerprint)
      .field("TrustDomain", cluster + ".consul")
      .key("Roots")
      .open('[');
  out.open('{').field("ID", root.fingerprint).field("Name", "Witan CA").field("SerialNumber", 1);
  out.field("SigningKeyID", root.key_id).field("ExternalTrustDomain", cluster).field("NotBefore", time_text(from));
  out.field("NotAfter", time_text(until)).field("RootCert", root.pem).key("IntermediateCerts").raw("null");
  out.field("Active", true).field("PrivateKeyType", "ec").field("PrivateKeyBits", 256);
  draft.put(kCaRoot, out.close('}').close(']').close('}').take());
  return empty_reply();
}

Result<Reply> ca_roots(const Request& request, const View& view) {
  const Cell stored = cell_of(view.find(kCaRoot));
  const wire::JsonDocument document(stored.value);
  std::string pem;
  for (const wire::Json root : document.root()["Roots"].items()) pem += root["RootCert"].text();
  if (pem.empty()) return fail(Code::Corrupt, fmt::format("{} has no certificate; delete the key to get one", kCaRoot));
  if (request.target.get("pem") != "true") return json_reply(std::string(stored.value.view()));
  return Reply{.content_type = "application/pem-certificate-chain", .head = pem};
}

Scope ca_scope(const Request&, const View&) {
  return {store::KeyRange::single(topic_of(kCaRoot)), std::string(kCaRoot)};
}

// ---- Features that are switched off

Result<Reply> no_acl(const Request&, const View&) { return text_reply(401, "ACL support disabled"); }
Result<Reply> no_coordinates(const Request&, const View&) { return text_reply(401, "Coordinate support disabled"); }
Result<Reply> no_mesh(const Request&, const View&) {
  return text_reply(500, "Connect must be enabled in order to use this endpoint");
}
Result<Reply> no_peering(const Request&, const View&) {
  return text_reply(500, "peering must be enabled to use this endpoint");
}
// Consul cannot switch these features off, but an operator can block their endpoints.
Result<Reply> blocked_endpoint(const Request&, const View&) {
  return text_reply(403, "Endpoint is blocked by agent configuration");
}
constexpr Route kClusterRoutes[] = {
    {"GET", "/v1/status/leader", status_leader},
    {"GET", "/v1/status/peers", status_peers},
    {.method = "GET", .path = "/v1/agent/self", .read = agent_self, .local = true},
    {"GET", "/v1/agent/members", agent_members},
    {.method = "GET", .path = "/v1/agent/metrics", .write = agent_metrics, .local = true},
    {"GET", "/v1/connect/ca/roots", ca_roots, ca_scope, create_ca_root},
    {"GET", "/v1/agent/connect/ca/roots", ca_roots, ca_scope, create_ca_root},
    {"*", "/v1/acl/", no_acl},
    {"PUT", "/v1/agent/token/", no_acl},
    {"*", "/v1/coordinate/", no_coordinates},
    {"*", "/v1/connect/", no_mesh},
    {"*", "/v1/agent/connect/", no_mesh},
    {"*", "/v1/discovery-chain/", no_mesh},
    {"*", "/v1/peering/", no_peering},
    {"*", "/v1/peerings", no_peering},
    {"*", "/v1/agent/monitor", blocked_endpoint},
    {"*", "/v1/agent/host", blocked_endpoint},
    {"*", "/v1/agent/version", blocked_endpoint},
    {"*", "/v1/agent/metrics/stream", blocked_endpoint},
    {"*", "/v1/config", blocked_endpoint},
    {"*", "/v1/config/", blocked_endpoint},
    {"*", "/v1/event/", blocked_endpoint},
    {"*", "/v1/internal/", blocked_endpoint},
    {"*", "/v1/operator/", blocked_endpoint},
    {"*", "/v1/query", blocked_endpoint},
    {"*", "/v1/query/", blocked_endpoint},
    {"*", "/v1/snapshot", blocked_endpoint},
};

}  // namespace

std::span<const Route> cluster_routes() { return kClusterRoutes; }

}  // namespace witan::api::consul
