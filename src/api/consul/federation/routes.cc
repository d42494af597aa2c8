// The endpoints that show other datacenters, and that their servers call.
#include "api/consul/routes.h"

#include <utility>

#include "api/consul/federation/federation.h"
#include "api/consul/federation/receipt.h"
#include "api/consul/federation/replicator.h"
#include "api/consul/link/protocol.h"
#include "api/consul/members/leader.h"

namespace witan::api::consul {
namespace {

Result<Reply> list_datacenters(const Request& /*request*/, const View& view, const Federation* federation) {
  if (federation == nullptr) return json_reply(wire::JsonWriter().value(wire::Texts{view.options().datacenter}).take());
  wire::JsonWriter out;
  out.open('[');
  for (const Federation::Datacenter& one : federation->datacenters()) out.value(one.name);
  return json_reply(out.close(']').take());
}

Result<Reply> answer_greeting(const Request& request, Context& context) {
  return json_reply(encode(context.federation->answer(TRY(decode_greeting(request.body)), *request.link)));
}

Reply replication_reply(const Context& context) {
  const auto text_of = [](WallTime time) {
    return time == WallTime() ? "0001-01-01T00:00:00Z" : wire::time_text(time);
  };
  const bool is_on = context.replicator != nullptr;
  const Replicator::Status status = is_on ? context.replicator->status() : Replicator::Status();
  wire::JsonWriter out;
  out.open('{').field("Enabled", is_on).field("Running", is_on);
  out.field("SourceDatacenter", is_on ? context.live.view().options().primary() : "");
  out.field("ReplicationType", is_on ? "tokens" : "").field("ReplicatedIndex", status.revision);
  out.field("ReplicatedRoleIndex", status.revision).field("ReplicatedTokenIndex", status.revision);
  out.field("LastSuccess", text_of(status.last_success)).field("LastError", text_of(status.last_error));
  return json_reply(out.field("LastErrorMessage", status.error).close('}').take());
}

WaitPtr show_replication(const Request& request, Context& context, Respond respond) {
  const LeaderWork answer = [](const Request&, Context& leader, const std::vector<Contact>&, Respond done) {
    done(replication_reply(leader));
  };
  context.replicator == nullptr ? respond(replication_reply(context))
                                : at_leader("GET", request, context, answer, std::move(respond));
  return nullptr;
}

constexpr Route kFederationRoutes[] = {
    federated_route<list_datacenters>("/v1/catalog/datacenters"),
    {.method = "GET", .path = "/v1/acl/replication", .wait = show_replication},
    {.method = "PUT", .path = kHelloPath, .show = answer_greeting, .internal = true, .between_datacenters = true},
    {.method = "GET", .path = kPositionPath, .call = serve_position, .internal = true, .between_datacenters = true},
    {.method = "GET",
     .path = kReplicaPath,
     .wait = serve_replica,
     .internal = true,
     .for_client = true,
     .between_datacenters = true},
};

}  // namespace

std::span<const Route> federation_routes() { return kFederationRoutes; }

}  // namespace witan::api::consul
