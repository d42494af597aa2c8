// Upstream: offers another service on a local port, and carries each connection to one of its healthy instances.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "foundation/base/lasting_warning.h"
#include "services/proxy/dialer.h"
#include "services/proxy/follower.h"
#include "services/proxy/plan.h"
#include "services/proxy/tunnel.h"

namespace witan::proxy {

class Upstream {
 public:
  // `context` must have an identity, and must outlive this object, whose end aborts its connections. The port opens
  // after the first attempt to read the instances. `on_failure` gets the failures of opening the port, which is tried
  // again.
  Upstream(Context& context, UpstreamPlan plan, Function<void(const Error&)> on_failure);

  const UpstreamPlan& plan() const { return plan_; }
  bool has_destination_of(const UpstreamPlan& plan) const;
  // Requires has_destination_of(plan). Open connections stay.
  void set_plan(const UpstreamPlan& plan);

 private:
  struct Attempt {
    uint64_t tunnel = 0;
    std::vector<std::string> tried{};  // the addresses that have failed
  };

  Result<> take_targets(const wire::Http1Answer& answer);
  void listen();
  // Returns null if the attempt has tried every instance.
  const Target* next_target(const Attempt& attempt);
  void dial(Attempt attempt);
  Result<> check_identity(const env::PeerInfo& peer, const Target& target) const;

  Context& context_;
  UpstreamPlan plan_;
  TrafficCounts& counts_ = context_.traffic.of(Direction::Out, plan_.text());
  Function<void(const Error&)> on_failure_;
  std::vector<Target> targets_;
  std::string problem_;  // of the last read of the instances
  uint64_t turn_;
  std::map<std::string, Instant> failed_until_;  // by address
  Dialer dialer_{context_, plan_.connect_timeout};
  std::map<uint64_t, std::unique_ptr<Tunnel>> tunnels_;
  uint64_t last_tunnel_ = 0;
  std::unique_ptr<env::Listener> listener_;
  Instant next_listen_;
  env::Timer listen_timer_{context_.loop};
  Follower follower_;
  LastingWarning closed_{context_.log, "port_closed"};
  Guard guard_;
};

}  // namespace witan::proxy
