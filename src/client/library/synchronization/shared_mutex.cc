#include "witan/shared_mutex.h"

#include <utility>

#include "client/connection/synchronization/rules.h"
#include "client/library/access.h"
#include "client/library/synchronization/waiting.h"

namespace witan {
namespace library {
namespace {

Awaitable<Lock> exclusive_wait(const std::shared_ptr<SessionState>& session, const std::string& name) {
  return to_holding<Lock>(session, ruled_place_wait(name, client::exclusive_rule(name)));
}

Awaitable<SharedLock> shared_wait(const std::shared_ptr<SessionState>& session, const std::string& name) {
  return to_holding<SharedLock>(session, ruled_place_wait(name, client::shared_rule(name)));
}

}  // namespace
}  // namespace library

SharedMutex::SharedMutex(const Session& session, std::string name)
    : session_(library::Access::state(session)), name_(std::move(name)) {}

Result<Lock> SharedMutex::lock(const Wait& wait) const {
  return library::await(*session_, wait, library::exclusive_wait(session_, name_));
}

void SharedMutex::lock(const Wait& wait, Callback<Lock> done) const {
  library::await(session_, wait, library::exclusive_wait(session_, name_), std::move(done));
}

Result<SharedLock> SharedMutex::lock_shared(const Wait& wait) const {
  return library::await(*session_, wait, library::shared_wait(session_, name_));
}

void SharedMutex::lock_shared(const Wait& wait, Callback<SharedLock> done) const {
  library::await(session_, wait, library::shared_wait(session_, name_), std::move(done));
}

}  // namespace witan
