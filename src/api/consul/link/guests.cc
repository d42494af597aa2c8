#include "api/consul/link/guests.h"

#include <fmt/format.h>
#include <string>
#include "api/consul/acl/gate.h"
#include "api/consul/link/protocol.h"
#include "api/consul/member_client.h"

namespace witan::api::consul {

// The status is not 403, because the agent would take that for a verdict on the token of its client.
std::optional<Reply> refuse_guest(const wire::Http1Request& http, const env::PeerInfo& peer, Context& context) {
  const View& view = context.live.view();
  if (!peer.is_guest || !view.options().mesh.signs_for_agents) return std::nullopt;
  // The guard of a report demands the same right, and its refusal leaves the agent connected for a new token.
  if (http.target == kReportPath) return std::nullopt;
  const std::string node = wire::url_decode(http.header(kNodeHeader)).value_or("");
  const std::string token = wire::url_decode(http.header(kAgentTokenHeader)).value_or("");
  const auto admits = [&](std::string_view secret) -> Result<> {
    const Clearance agent = TRY(context.gate.identify({.token = std::string(secret), .subject = ""}));
    return agent.check({auth::Resource::Node, auth::Verb::Write, node}, view);
  };
  const Result<> admitted = admits(token);
  if (admitted) return std::nullopt;
  // The agent asks for the rights of the operator who wants to give it a new token.
  if (http.target.substr(0, http.target.find('?')) == kRightsPath && admits(http.header("x-consul-token")))
    return std::nullopt;
  Reply refusal = text_reply(
      500, "auto_encrypt needs acl.tokens.agent with node:write on the agent's node: " + admitted.error().message);
  refusal.headers = fmt::format("{}: true\r\n", kNotAppliedHeader);
  return refusal;
}

}  // namespace witan::api::consul
