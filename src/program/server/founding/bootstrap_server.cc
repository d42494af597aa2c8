#include "program/server/founding/bootstrap_server.h"

#include <utility>

#include <fmt/format.h>

#include "api/consul/member_client.h"
#include "api/consul/members/server_report.h"
#include "api/consul/router.h"
#include "core/peer/frame.h"

namespace witan::server::founding {

class BootstrapServer::EarlyPeer final : private env::ConnectionHandler {
 public:
  static constexpr size_t kMost = 64;

  explicit EarlyPeer(std::unique_ptr<env::Connection> connection) : connection_(std::move(connection)) {
    connection_->start(*this);
  }

 private:
  void on_bytes(std::string_view) override {
    if (refused_) return;
    refused_ = true;
    connection_->write(peer::make_frame(peer::FrameType::Refuse, "this server is still founding or joining a cluster"));
    connection_->close_after_flush();
  }
  void on_closed(std::string_view) override {}

  const std::unique_ptr<env::Connection> connection_;
  bool refused_ = false;
};

BootstrapServer::BootstrapServer(env::Loop& loop, node::founding::Search& search, discovery::Options options,
                                 const registry::Member& self)
    : loop_(loop), search_(search), options_(std::move(options)), view_(options_, {}),
      http_(loop, *this, {.idle = seconds(120), .max_connections = 1024, .max_body = discovery::kMaxBody}),
      encoder_(loop, options_.memory) {
  view_.set_membership({.members = {self}});
}

BootstrapServer::~BootstrapServer() { http_.close_all(); }

env::AcceptTarget BootstrapServer::peer_target() {
  return {&loop_, guard_.wrap([this](std::unique_ptr<env::Connection> connection) {
            if (early_peers_.size() == EarlyPeer::kMost) early_peers_.pop_front();
            early_peers_.push_back(std::make_unique<EarlyPeer>(std::move(connection)));
          })};
}

env::AcceptTarget BootstrapServer::http_target() {
  return {&loop_, guard_.wrap([this](std::unique_ptr<env::Connection> one) { http_.accept(std::move(one)); })};
}

void BootstrapServer::on_request(api::HttpKey key, const wire::Http1Request& http) {
  encoder_.encode(reply_to(http, http_.peer(key)), {},
                  [this, key](const api::consul::EncodedPtr& encoded) { send(http_, key, encoded); });
}

Result<api::consul::Reply> BootstrapServer::reply_to(const wire::Http1Request& http, const env::PeerInfo& peer) {
  auto routed = api::consul::route(http, peer, options_);
  if (!routed) return std::move(routed.error());
  const api::consul::Route& route = *routed->route;
  if (route.path == api::consul::kServerReportPath && !peer.is_guest) {
    return api::consul::json_reply(encode_report(search_.report_to(routed->request.target.get("from"))));
  }
  const bool is_internal = api::consul::is_internal(peer);
  if (route.read != nullptr && route.scope == nullptr && !is_internal) return route.read(routed->request, view_);
  api::consul::Reply refusal = api::consul::text_reply(500, "No cluster leader");
  if (is_internal) refusal.headers = fmt::format("{}: true\r\n", api::consul::kNotAppliedHeader);
  return refusal;
}

}  // namespace witan::server::founding
