// The endpoints of the commands for operators.
#include "api/consul/routes.h"

#include <utility>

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
};

}  // namespace

std::span<const Route> operator_routes() { return kOperatorRoutes; }

}  // namespace witan::api::consul
