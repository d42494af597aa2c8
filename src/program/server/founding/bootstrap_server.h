// BootstrapServer: the HTTP server of a server that has no cluster yet. It answers the requests of other servers for
// its report, and the endpoints that need no leader, such as /v1/status/leader. All other requests fail at once.
#pragma once

#include <deque>
#include <memory>

#include "api/consul/reply.h"
#include "core/node/founding/search.h"
#include "services/discovery/view.h"

namespace witan::server::founding {

class BootstrapServer final : private api::HttpHandler {
 public:
  // `loop` and `search` must outlive the bootstrap server. `self` is the only member that the endpoints show.
  BootstrapServer(env::Loop& loop, node::founding::Search& search, discovery::Options options,
                  const registry::Member& self);
  ~BootstrapServer() override;

  // Both targets close their connections after the end of the bootstrap server.
  env::AcceptTarget http_target();
  // For the peer port: refuses the greeting of a member with the reason.
  env::AcceptTarget peer_target();

 private:
  class EarlyPeer;

  void on_request(api::HttpKey key, const wire::Http1Request& http) override;
  Result<api::consul::Reply> reply_to(const wire::Http1Request& http, const env::PeerInfo& peer);

  env::Loop& loop_;
  node::founding::Search& search_;
  const discovery::Options options_;
  discovery::View view_;
  api::HttpServer http_;
  api::consul::Encoder encoder_;
  std::deque<std::unique_ptr<EarlyPeer>> early_peers_;  // the newest connections, ended ones included
  Guard guard_;
};

}  // namespace witan::server::founding
