// SendAway: the part of sending clients away that all APIs share (core G4). While the member serves no client, it calls
// the API's `sweep` regularly. The API ends the work that has waited, and asks may_close() about its connections.
#pragma once

#include <utility>

#include "core/node/state_client.h"
#include "core/serving/refusing_port.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/timer.h"

namespace witan::api {

// All calls run on `loop`.
class SendAway {
 public:
  // `client` and `port` must outlive this object. Without a port, no new connection is refused.
  SendAway(env::Loop& loop, const node::StateClient& client, RefusingPort* port, Task sweep)
      : loop_(loop), client_(client), port_(port), sweep_(std::move(sweep)), timer_(loop) {}

  // Call it from node::ChangeListener::on_progress().
  void on_progress() {
    const node::MemberProgress progress = client_.progress();
    if (!progress.serves()) {
      // Four sweeps in each patience add at most a quarter to a wait.
      timer_.start(progress.patience / 4, [this] { on_progress(); });
      return sweep_();
    }
    timer_.cancel();
    if (std::exchange(has_asked_port_, false)) port_->admit();
  }

  // Decides about a connection whose work was not served. If the result is true, the caller must close the connection.
  //
  // Without any quorum, a client finds no better member, and all clients together would keep the members busy with
  // handshakes. So a connection that was made during the episode stays for a few seconds.
  bool may_close(Instant accepted) {
    const node::MemberProgress progress = client_.progress();
    if (progress.serves()) return false;
    if (accepted > progress.episode_began && loop_.now() - accepted < 2 * progress.patience) return false;
    if (port_ == nullptr) return true;
    port_->refuse(progress.episode_began);
    has_asked_port_ = true;
    return true;
  }

 private:
  env::Loop& loop_;
  const node::StateClient& client_;
  RefusingPort* const port_;
  Task sweep_;
  env::Timer timer_;
  bool has_asked_port_ = false;  // in this episode
};

}  // namespace witan::api
