// The endpoints of the commands for operators.
#include "api/consul/routes.h"

#include <utility>

#include "api/consul/operators/archive.h"
#include "api/consul/operators/endpoints.h"

namespace witan::api::consul {
namespace {

void reload(const Request& /*request*/, Context& context, Respond respond) {
  if (!context.process.reload) return respond(fail(Code::Refused, "this process has no files to reload"));
  context.process.reload([respond = std::move(respond)](const Result<>& reloaded) mutable {
    respond(reloaded ? empty_reply() : text_reply(500, reloaded.error().message));
  });
}

constexpr Route kOperatorRoutes[] = {
    {.method = "PUT", .path = "/v1/agent/reload", .call = reload, .local = true},
    federated_route<agent_self>("/v1/agent/self", true),
    {.method = "GET", .path = "/v1/agent/version", .read = agent_version, .local = true},
    {.method = "GET", .path = "/v1/agent/metrics", .call = agent_metrics, .local = true},
    federated_route<agent_members>("/v1/agent/members"),
    {.method = "PUT", .path = "/v1/event/fire/", .write = fire_event, .missing = "Missing name"},
    {.method = "GET",
     .path = "/v1/event/list",
     .read = list_events,
     .scope = events_scope,
     .by_caller = true,
     .index = events_index},
    {.method = "GET", .path = "/v1/snapshot", .call = save_snapshot},
    {.method = "PUT", .path = "/v1/snapshot", .call = restore_snapshot, .max_body = kMaxArchiveBytes},
};

}  // namespace

std::span<const Route> operator_routes() { return kOperatorRoutes; }

}  // namespace witan::api::consul
