// Session: proves to the cluster that this program is alive. Locks and leaderships belong to a session.
#pragma once

#include <chrono>
#include <memory>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"

namespace witan {

namespace library {
class SessionState;
}

// A lease that is kept alive in the background. If the lease is lost, because no server answered in time or because the
// process was paused, everything held under it is lost, and the session takes a new lease by itself. A restore of the
// cluster from a backup has the same effect.
//
// The time to live (TTL) decides how long others wait after this program died, and how long this program may be
// disconnected before it loses what it holds.
class WITAN_API Session {
 public:
  // `ttl` is rounded up to whole seconds. The cluster may choose a longer one.
  explicit Session(const Client& client, std::chrono::nanoseconds ttl = std::chrono::seconds(10));

  // The time for which the lease is certainly valid; zero while the session has no lease.
  std::chrono::nanoseconds remaining() const;

  // Calls `on_loss` each time that the session loses its lease, except by its own end. The result does not keep the
  // session alive.
  [[nodiscard]] Watch watch_losses(Callable<void()> on_loss) const;

  // Ends the session in the background, although objects still refer to it. All that it holds is lost, and calls that
  // need a lease fail with Unavailable.
  void close() const;

 private:
  friend class Client;
  friend class Counter;
  friend class Election;
  friend class Mutex;
  friend class Registration;
  friend class Transaction;
  friend struct library::Access;
  std::shared_ptr<library::SessionState> state_;
};

}  // namespace witan
