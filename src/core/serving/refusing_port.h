// RefusingPort: the listeners of one API, which can refuse new connections for a moment (core G4).
//
// A client that knows the members by one name dials the first address of that name again after it was sent away. Only a
// refusal by TCP makes that client try the next address, so the listeners are closed, and opened again later.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/serving/shared_targets.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "foundation/env/timer.h"

namespace witan::api {

// Belongs to `loop`. Other loops may call refuse() and admit() as long as the port exists.
class RefusingPort {
 public:
  // Go's gRPC dials again after about one second.
  static constexpr Duration kRefusal = milliseconds(2500);
  // A member whose episodes follow each other closely still accepts connections most of the time.
  static constexpr Duration kBetweenRefusals = seconds(30);

  RefusingPort(env::Loop& loop, Logger log) : loop_(loop), log_(std::move(log)), timer_(loop) {}

  // As Network::listen(), but the port keeps the listener. Returns its address. `network` must outlive the port.
  Result<env::Address> listen(env::Network& network, env::Address address, const SharedTargets& targets);
  // Stops listening for good.
  void close();

  // Refuses connections for kRefusal, but only once for each episode (node::MemberProgress).
  void refuse(Instant episode_began);
  // Ends a refusal early.
  void admit();

 private:
  struct Socket {
    env::Network* network = nullptr;
    env::Address address;
    SharedTargets targets;
    std::unique_ptr<env::Listener> listener;  // null during a refusal
  };

  void close_listeners(Instant episode_began);
  void open_listeners();

  env::Loop& loop_;
  const Logger log_;
  LastingWarning closed_{log_, "port_closed", LogLevel::Error};
  std::vector<Socket> sockets_;
  std::optional<Instant> refused_at_;
  env::Timer timer_;
};

}  // namespace witan::api
