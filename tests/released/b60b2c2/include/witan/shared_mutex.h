// SharedMutex: a lock for many readers or one writer, which programs on several machines share.
//
//   witan::SharedMutex mutex(session, "/locks/index");
//   if (auto lock = mutex.lock_shared(5s)) search(lock->stop_token());
#pragma once

#include <memory>
#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/mutex.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

// Held from SharedMutex::lock_shared() until its destruction. Read the comment of Holding first. The fencing token is
// higher than those of all earlier exclusive locks, and lower than those of all later ones.
class WITAN_API SharedLock : public Holding {
 private:
  friend struct library::Access;
  using Holding::Holding;
};

// The name of a shared mutex. Attempts are served in the order of their arrival, so a waiting writer is not overtaken
// by later readers. The attempts of one session count like those of different programs: a session may hold several
// shared locks, but a thread that holds a lock and waits for a second one can wait for itself.
//
// With a limit of zero, an attempt waits only for the answer of a server. Errors:
//   Timeout  the wait ended; this program does not hold the lock
//   Refused  a key below "<name>/" has no lease or does not belong to a shared mutex; the message names the key
// The callback forms behave as that of Mutex::lock().
class WITAN_API SharedMutex {
 public:
  // Nothing else may be stored below "<name>/".
  SharedMutex(const Session& session, std::string name);

  // Waits until all earlier attempts have ended.
  Result<Lock> lock(const Wait& wait) const;
  void lock(const Wait& wait, Callback<Lock> done) const;

  // Waits until all earlier attempts of lock() have ended.
  Result<SharedLock> lock_shared(const Wait& wait) const;
  void lock_shared(const Wait& wait, Callback<SharedLock> done) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
};

}  // namespace witan
