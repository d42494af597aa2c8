#include "witan/holding.h"

#include <utility>

#include <fmt/format.h>

#include "client/library/holding_state.h"

namespace witan {
namespace library {

Error holding_lost(const client::Place& place) {
  return {Code::Refused, fmt::format("nothing was changed, because {} is lost", place.key), Error::Kind::Lost};
}

std::shared_ptr<HoldingState> HoldingState::make(std::shared_ptr<SessionState> session, client::Place place,
                                                 client::Revision token, Release release) {
  auto state = std::make_shared<HoldingState>(std::move(session), std::move(place), token, std::move(release));
  state->session->run([weak = std::weak_ptr(state), key = state->place.key,
                       created = state->place.create_revision](client::Session& held) mutable {
    held.held_keys().add(std::move(key), created, [weak = std::move(weak)] {
      if (const auto lost = weak.lock()) lost->release();
    });
  });
  return state;
}

HoldingState::HoldingState(std::shared_ptr<SessionState> the_session, client::Place the_place,
                           client::Revision the_token, Release release)
    : session(std::move(the_session)), place(std::move(the_place)), token(the_token),
      stop_id_(session->engine().stops().add(place.lease, stop)), release_(std::move(release)) {}

Duration HoldingState::remaining() const {
  return released_ || session->engine().forked() ? Duration::zero() : session->engine().stops().remaining(place.lease);
}

void HoldingState::release() {
  if (session->engine().forked() || released_.exchange(true)) return;
  LeaseStops& stops = session->engine().stops();
  stops.remove(place.lease, stop_id_);
  stops.add(0, stop);
  session->run([left = place, release = std::move(release_)](client::Session& held) mutable {
    held.held_keys().remove(left.key, left.create_revision);
    release ? release(held) : held.queue().leave(left.ticket);
  });
}

}  // namespace library

Holding::Holding(std::shared_ptr<library::HoldingState> state) : state_(std::move(state)) {}
Holding::~Holding() = default;
Holding::Holding(Holding&&) noexcept = default;
Holding& Holding::operator=(Holding&&) noexcept = default;

const std::string& Holding::key() const { return state_->place.key; }
Revision Holding::fencing_token() const { return state_->token; }
std::chrono::nanoseconds Holding::remaining() const { return watched(*state_).remaining(); }
std::stop_token Holding::stop_token() const { return watched(*state_).stop.get_token(); }
void Holding::release() { watched(*state_).release(); }

}  // namespace witan
