// Mutex: a lock that programs on several machines share. A paused holder can lose the lock unnoticed, so fence every
// action that must be exclusive with token() or Place::owns().
#pragma once

#include <string>
#include <utility>

#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::client {

// The name of a lock. Locks and attempts belong to the session, not to this object, which can be destroyed at any time.
// Not reentrant: a second attempt of the same session waits for the first one.
class Mutex {
 public:
  // `session` must outlive the mutex. Nothing else may be stored below "<name>/".
  Mutex(Session& session, std::string name) : session_(session), name_(std::move(name)) {}

  // Waits for the lock until `limit`. See Queue::enter for the errors. The lock is lost when the session loses
  // Place::lease (Session::listen).
  Ticket lock(Instant limit, Function<void(Result<Place>)> done) {
    return session_.queue().enter(name_, {}, limit, std::move(done));
  }
  // Ends an attempt or releases the lock, in the background. `unlocked`, if set, runs when the key is certainly gone.
  void unlock(Ticket ticket, Function<void()> unlocked = {}) { session_.queue().leave(ticket, std::move(unlocked)); }

  // The fencing token of a lock. Tokens increase from holder to holder. Equal to ETCD_LOCK_REV of `etcdctl lock` and to
  // Mutex.Header().Revision in Go.
  static Revision token(const Place& lock) { return lock.granted; }

 private:
  Session& session_;
  const std::string name_;
};

}  // namespace witan::client
