// Inbound: the receiving side of a sidecar proxy. It accepts mutual TLS connections from other services, checks them
// against the *intentions* (Consul's rules for which service may call which), and forwards them to the local service.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "services/mesh/intentions.h"
#include "services/proxy/follower.h"
#include "services/proxy/plan.h"
#include "services/proxy/trunk.h"
#include "services/proxy/tunnel.h"

namespace witan::proxy {

class Inbound {
 public:
  // `context` must have an identity, and must outlive this object. `on_failure` gets the failures of reading the
  // intentions, and of opening the port, which is tried again.
  Inbound(Context& context, Function<void(const Error&)> on_failure);

  // Requires Plan::listen. The port is open while the intentions are known. Open connections stay.
  void set_plan(const Plan& plan);

 private:
  // One admitted connection. `source` is the calling service.
  struct Visit {
    std::string source;
    std::unique_ptr<Tunnel> tunnel;
  };

  Result<> take_intentions(const wire::Http1Answer& answer);
  void drop_intentions();
  // The reason for which a connection is denied; empty if it is allowed.
  std::string denial_of(const std::string& source) const;
  void listen();
  void accept(std::unique_ptr<env::Connection> connection);
  void admit(const std::string& source, std::unique_ptr<env::Connection> connection);

  Context& context_;
  Function<void(const Error&)> on_failure_;
  Plan plan_;
  std::optional<std::vector<mesh::Intention>> intentions_;  // none: not known yet, or refused
  bool has_read_intentions_ = false;
  bool allows_by_default_ = false;
  Limits service_defaults_;
  Limits proxy_defaults_;
  std::map<uint64_t, Trunk> trunks_;
  uint64_t last_trunk_ = 0;
  std::map<uint64_t, Visit> visits_;
  uint64_t last_visit_ = 0;
  std::unique_ptr<env::Listener> listener_;
  Follower intentions_follower_;
  Follower service_defaults_follower_;
  Follower proxy_defaults_follower_;
  env::Timer retry_;
  Guard guard_;
};

}  // namespace witan::proxy
