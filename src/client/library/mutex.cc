#include "witan/mutex.h"

#include <memory>
#include <utility>

#include "client/connection/mutex.h"
#include "client/library/holding_state.h"
#include "client/library/session_state.h"
#include "client/library/synchronization/waiting.h"

namespace witan {

Mutex::Mutex(const Session& session, std::string name) : session_(session.state_), name_(std::move(name)) {}

Result<Lock> Mutex::lock(const Wait& wait) const {
  client::Place place = TRY(session_->enter(name_, {}, wait));
  const Revision token = client::Mutex::token(place);
  return Lock(library::HoldingState::make(session_, std::move(place), token));
}

void Mutex::lock(const Wait& wait, Callback<Lock> done) const {
  library::await(session_, wait,
                 library::to_holding<Lock>(session_, library::first_place_wait(name_, {}), client::Mutex::token),
                 std::move(done));
}

}  // namespace witan
