#include "api/consul/link/guests.h"

#include <fmt/format.h>
#include <string>
#include "api/consul/acl/gate.h"
#include "api/consul/link/protocol.h"
#include "api/consul/member_client.h"
#include "core/auth/signing.h"

namespace witan::api::consul {
namespace {

bool knows_secret(const wire::Http1Request& http, const discovery::MeshOptions& options) {
  return options.guest_secret.empty() || auth::same_secret(http.header(kGuestSecretHeader), options.guest_secret);
}

}  // namespace

std::optional<Reply> refuse_guest(const wire::Http1Request& http, const env::PeerInfo& peer, Context& context) {
  const View& view = context.live.view();
  if (!peer.is_guest || !view.options().mesh.signs_for_agents) return std::nullopt;
  const std::string node = wire::url_decode(http.header(kNodeHeader)).value_or("");
  const auto admits = [&](std::string_view secret) -> Result<> {
    const Clearance agent = TRY(context.gate.identify({.token = std::string(secret), .subject = ""}));
    return agent.check({auth::Resource::Node, auth::Verb::Write, node}, view);
  };
  // A token proves nothing if anyone may write the node. The shared secret must then take its place.
  const bool anonymous_may_write_node = admits(/*secret=*/"").has_value();
  if (anonymous_may_write_node && !knows_secret(http, view.options().mesh))
    return text_reply(kAgentRefused, "auto_encrypt needs the `encrypt` of the servers in the files of this agent");
  // The guard of a report demands the same right, and its refusal leaves the agent connected for a new token.
  if (http.target == kReportPath) return std::nullopt;
  const Result<> admitted = admits(wire::url_decode(http.header(kAgentTokenHeader)).value_or(""));
  if (admitted) return std::nullopt;
  // The agent asks for the rights of the operator who wants to give it a new token.
  if (http.target.substr(0, http.target.find('?')) == kRightsPath && admits(http.header("x-consul-token")))
    return std::nullopt;
  // The status is not 403, because the agent would take that for a verdict on the token of its client.
  Reply refusal = text_reply(
      500, "auto_encrypt needs acl.tokens.agent with node:write on the agent's node: " + admitted.error().message);
  refusal.headers = fmt::format("{}: true\r\n", kNotAppliedHeader);
  return refusal;
}

}  // namespace witan::api::consul
