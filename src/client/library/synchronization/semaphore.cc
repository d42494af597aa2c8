#include "witan/semaphore.h"

#include <utility>

#include "client/connection/synchronization/rules.h"
#include "client/library/access.h"
#include "client/library/synchronization/waiting.h"

namespace witan {
namespace library {
namespace {

Awaitable<Permit> permit_wait(const std::shared_ptr<SessionState>& session, const std::string& name, size_t permits) {
  return to_holding<Permit>(session, ruled_place_wait(name, client::semaphore_rule(name, permits)));
}

}  // namespace
}  // namespace library

Semaphore::Semaphore(const Session& session, std::string name, size_t permits)
    : session_(library::Access::state(session)), name_(std::move(name)), permits_(permits) {}

Result<Permit> Semaphore::acquire(const Wait& wait) const {
  return library::await(*session_, wait, library::permit_wait(session_, name_, permits_));
}

void Semaphore::acquire(const Wait& wait, Callback<Permit> done) const {
  library::await(session_, wait, library::permit_wait(session_, name_, permits_), std::move(done));
}

}  // namespace witan
