// The endpoints that describe the cluster, and the endpoints of the features that are switched off.
#include "api/consul/operators/pool.h"
#include "api/consul/routes.h"
#include "foundation/base/json.h"
#include "services/discovery/registration.h"

namespace witan::api::consul {
namespace {

Result<Reply> status_leader(const Request&, const View& view) { return json_reply(json_string(leader_address(view))); }

Result<Reply> status_peers(const Request&, const View& view) {
  wire::Texts peers;
  for (const registry::Member& member : view.membership().members) peers.push_back(member.address.text());
  return json_reply(wire::JsonWriter().value(peers).take());
}

// ---- Features that are switched off

// The reads answer as a Consul that has measured no coordinate yet.
Result<Reply> no_listed_coordinates(const Request&, const View&) { return json_reply("[]"); }
Result<Reply> no_node_coordinate(const Request&, const View&) { return empty_reply(404); }
Scope of_coordinates(const Request&, const View&) { return scope_of("coordinates"); }
Result<Reply> no_coordinates(const Request&, const View&) { return text_reply(401, "Coordinate support disabled"); }
Result<Reply> no_routing(const Request&, const View&) {
  return text_reply(403,
                    "Endpoint is blocked by agent configuration: the mesh carries TCP, and has no discovery chains");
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
    {"GET", "/v1/coordinate/datacenters", no_listed_coordinates},
    {"GET", "/v1/coordinate/nodes", no_listed_coordinates, of_coordinates},
    {"GET", "/v1/coordinate/node/", no_node_coordinate, of_coordinates},
    {"*", "/v1/coordinate/", no_coordinates},
    {"*", "/v1/discovery-chain/", no_routing},
    {"*", "/v1/peering/", no_peering},
    {"*", "/v1/peerings", no_peering},
    {"*", "/v1/agent/monitor", blocked_endpoint},
    {"*", "/v1/agent/host", blocked_endpoint},
    {"*", "/v1/agent/metrics/stream", blocked_endpoint},
    // An agent answers itself, because its connection to a member reaches the internal routes.
    {.method = "*", .path = "/v1/internal/", .read = blocked_endpoint, .local = true},
    {"*", "/v1/operator/", blocked_endpoint},
};

}  // namespace

std::span<const Route> cluster_routes() { return kClusterRoutes; }

}  // namespace witan::api::consul
