// HoldingState: the state behind a Holding, such as a Lock or a Leadership.
#pragma once

#include <atomic>
#include <memory>
#include <stop_token>

#include "client/connection/queue.h"
#include "client/library/session_state.h"

namespace witan::library {

// All functions may be called from any thread, including the loop.
struct HoldingState {
  // Runs once on the loop, when the holding was released or its key was found deleted. Must delete the key, and must
  // own no object of the user.
  using Release = Function<void(client::Session&)>;

  // The holding of `place`, which is lost when the session loses Place::lease, or within half of the TTL after the key
  // was deleted. Without `release`, the place is left in the queue of the session.
  static std::shared_ptr<HoldingState> make(std::shared_ptr<SessionState> session, client::Place place,
                                            client::Revision token, Release release = nullptr);

  HoldingState(std::shared_ptr<SessionState> the_session, client::Place the_place, client::Revision the_token,
               Release release);
  ~HoldingState() { release(); }
  HoldingState(const HoldingState&) = delete;
  HoldingState& operator=(const HoldingState&) = delete;

  Duration remaining() const;
  // Ends the holding, and requests `stop` on the thread of LeaseStops. A second call has no effect.
  void release();
  bool released() const { return released_; }

  const std::shared_ptr<SessionState> session;
  const client::Place place;
  const client::Revision token;
  std::stop_source stop;
  std::atomic<bool> is_watched = false;  // the user has called a function that can tell of a loss

 private:
  const LeaseStops::StopId stop_id_;
  Release release_;
  std::atomic<bool> released_ = false;
};

inline HoldingState& watched(HoldingState& state) {
  state.is_watched = true;
  return state;
}

// The error of a transaction whose holding is lost.
Error holding_lost(const client::Place& place);

}  // namespace witan::library
