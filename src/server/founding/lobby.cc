#include "server/founding/lobby.h"

#include <utility>

#include <fmt/format.h>

#include "api/consul/router.h"

namespace witan::server::founding {

Lobby::Lobby(env::Loop& loop, Search& search, discovery::Options options, const registry::Member& self)
    : loop_(loop), search_(search), options_(std::move(options)), view_(options_, {}),
      http_(loop, *this, {.idle = seconds(120), .max_connections = 1024, .max_body = discovery::kMaxBody}),
      encoder_(loop, options_.answer_memory) {
  view_.set_membership({.members = {self}});
}

env::AcceptTarget Lobby::target() {
  return {&loop_, guard_.wrap([this](std::unique_ptr<env::Connection> one) { http_.accept(std::move(one)); })};
}

void Lobby::on_request(api::HttpKey key, const wire::Http1Request& http) {
  encoder_.encode(reply_to(http, http_.peer(key)), {},
                  [this, key](const api::consul::EncodedPtr& encoded) { send(http_, key, encoded); });
}

Result<api::consul::Reply> Lobby::reply_to(const wire::Http1Request& http, const env::PeerInfo& peer) {
  auto routed = api::consul::route(http, peer, options_);
  if (!routed) return std::move(routed.error());
  const api::consul::Route& route = *routed->route;
  if (route.path == api::consul::kReportPath) {
    return api::consul::json_reply(encode_report(search_.report_to(routed->request.target.get("from"))));
  }
  const bool is_internal = peer.alpn == api::consul::kInternalProtocol;
  if (route.read != nullptr && route.scope == nullptr && !is_internal) return route.read(routed->request, view_);
  api::consul::Reply refusal = api::consul::text_reply(500, "No cluster leader");
  if (is_internal) refusal.headers = fmt::format("{}: true\r\n", api::consul::kNotAppliedHeader);
  return refusal;
}

}  // namespace witan::server::founding
