// Server: the registry of a member, with Consul's HTTP API and DNS. A member has one Server, on one of its API loops.
//
//   change batches -> LiveView -> View -> Queries -> Encoder -> HttpServer
//                                  |
//   endpoints, Reaper, CheckRunner +-> Draft -> Committer -> one store::Txn
#pragma once

#include <memory>

#include "api/consul/context.h"
#include "api/consul/federation/links.h"
#include "api/consul/members/member_setup.h"
#include "core/serving/access/options.h"
#include "core/serving/front_end.h"
#include "core/serving/pages.h"
#include "foundation/base/log.h"
#include "foundation/env/datagram_socket.h"
#include "foundation/env/dialer.h"
#include "services/checks/prober.h"
#include "services/discovery/options.h"

namespace witan::api {
class RefusingPort;
}

namespace witan::api::consul {

class Upstream;

// Checks the domains, prefixes, services and checks of `options`. Error: Invalid, with the value and the reason.
Result<> check_definitions(const Options& options);

class Server final : public FrontEnd {
 public:
  struct Parts {
    std::unique_ptr<checks::Prober> prober;  // null: the process runs no probes
    Logger log;
    Process process;
    MemberSetup setup;
    Links links;
    AccessOptions access;
    Pages* pages = nullptr;                 // null: there is no console; must outlive the server
    std::unique_ptr<env::Dialer> dialer{};  // for the keys of auth methods and for recursors; may be null
    RefusingPort* port = nullptr;           // of the clients; null: it never refuses; must outlive the server
  };

  // The registry of a member. `loop` and `client` must outlive the server. Requires that check_definitions() accepts
  // the options.
  Server(env::Loop& loop, node::Client& client, Options options, Parts parts);
  // The registry of a client agent, on its private store and without DNS. `upstream` must outlive the server, too.
  Server(env::Loop& loop, node::StateClient& local, Upstream& upstream, Options options, Parts parts);
  ~Server() override;

  // Serves an HTTP connection.
  void accept(std::unique_ptr<env::Connection> connection) override;
  void stop(Task done) override;
  void measure(env::MetricPage& page) override;

  // Serve DNS over UDP and TCP. Both may be called before the member is ready.
  void serve_dns(std::unique_ptr<env::DatagramSocket> socket);
  void accept_dns(std::unique_ptr<env::Connection> connection);

  // Replaces the definitions of the options; see Configured::set(). Requires that check_definitions() accepts them.
  void reconfigure(const discovery::Definitions& definitions, Function<void(Result<>)> done);
  // True if the catalog is equal to the definitions.
  bool is_configured() const;
  // Judges the blocked queries again. A client agent calls this when rights may have changed.
  void review_access();
  // Only for a client agent, which may learn its datacenter from the members.
  void set_datacenter(std::string name);
  Context& context();
  LiveView& live_view() { return context().live; }

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::api::consul
