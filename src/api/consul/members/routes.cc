// The endpoints that show and change the members of the cluster.
#include "api/consul/routes.h"
#include "wire/json.h"

namespace witan::api::consul {
namespace {

Result<Reply> raft_configuration(const Request&, const View& view) {
  wire::JsonWriter out;
  out.open('{').key("Servers").open('[');
  for (const registry::Member& member : view.membership().members) {
    out.open('{').field("ID", member.id).field("Node", member.name).field("Address", member.address.text());
    out.field("Leader", member.name == view.membership().leader).field("ProtocolVersion", "3");
    out.field("Voter", member.voter).close('}');
  }
  return json_reply(out.close(']').field("Index", 0).close('}').take());
}

// Any client can call these endpoints, and must not remove a voter by accident.
Result<Reply> no_gossip(const Request&, const View&) {
  return text_reply(403, "Endpoint is blocked by agent configuration: change the members with `etcdctl member`");
}

constexpr Route kMemberRoutes[] = {
    {"GET", "/v1/operator/raft/configuration", raft_configuration},
    {"PUT", "/v1/agent/join/", no_gossip},
    {"PUT", "/v1/agent/leave", no_gossip},
    {"PUT", "/v1/agent/force-leave/", no_gossip},
};

}  // namespace

std::span<const Route> member_routes() { return kMemberRoutes; }

}  // namespace witan::api::consul
