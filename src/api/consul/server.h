// Server: the registry of a member, with Consul's HTTP API and DNS. A member has one Server, on one of its API loops.
//
//   change batches -> LiveView -> View -> Queries -> Encoder -> HttpServer
//                                  |
//   endpoints, Reaper, CheckRunner +-> Draft -> Committer -> one store::Txn
#pragma once

#include <memory>

#include "api/common/front_end.h"
#include "api/consul/options.h"
#include "api/consul/prober.h"
#include "base/log.h"
#include "env/datagram_socket.h"

namespace witan::api::consul {

class LiveView;

// Checks the domains, prefixes, services and checks of `options`. Error: Invalid, with the value and the reason.
Result<> check_definitions(const Options& options);

class Server final : public FrontEnd {
 public:
  // `loop` and `client` must outlive the server. Without a prober, this member runs no probes.
  // Requires that check_definitions() accepts the options.
  Server(env::Loop& loop, node::Client& client, Options options, std::unique_ptr<Prober> prober, Logger log);
  ~Server() override;

  // Serves an HTTP connection.
  void accept(std::unique_ptr<env::Connection> connection) override;
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

  // Serve DNS over UDP and TCP. Both may be called before the member is ready.
  void serve_dns(std::unique_ptr<env::DatagramSocket> socket);
  void accept_dns(std::unique_ptr<env::Connection> connection);

  // For tests.
  LiveView& live_view();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::api::consul
