#include "api/zookeeper/server_context.h"

#include <utility>

namespace witan::api::zookeeper {

ServerContext::ServerContext(env::Loop& api_loop, node::Client& node_client, const Options& settings, Logger logger,
                             const ServerCallbacks& server)
    : loop(api_loop), client(node_client), options(settings), log(std::move(logger)), owner(server.owner),
      root(settings.root), root_znode(node_client, settings.root), watches(server.watches, settings.memory),
      config(node_client, watches, settings),
      liveness(api_loop, node_client, server.liveness,
               {.interval = settings.report_interval(), .acknowledged_within = settings.shortest_session() / 2}),
      nonces(settings.secret), turns(api_loop) {}

}  // namespace witan::api::zookeeper
