// Mutex: a lock that programs on several machines share.
//
//   witan::Mutex mutex(session, "/locks/migration");
//   if (auto lock = mutex.lock(5s)) migrate(lock->stop_token());
#pragma once

#include <memory>
#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

// Held from Mutex::lock() or SharedMutex::lock() until its destruction. Read the comment of Holding first: a lock
// without fencing is only an optimisation.
class WITAN_API Lock : public Holding {
 private:
  friend class Mutex;
  friend struct library::Access;
  using Holding::Holding;
};

// The name of a lock. The first to ask is the first to get it. Programs that use etcd's Go package `concurrency`, or
// `etcdctl lock`, share the same locks.
class WITAN_API Mutex {
 public:
  // Nothing else may be stored below "<name>/".
  Mutex(const Session& session, std::string name);

  // Waits for the lock; with a limit of zero, only for the answer of a server. Attempts of one session wait for each
  // other, too, so a thread that holds the lock must not ask for it again. Errors:
  //   Timeout  the wait ended; this program does not hold the lock
  //   Refused  a key below "<name>/" has no lease and would block the lock for ever; the message names the key
  Result<Lock> lock(const Wait& wait) const;
  // Returns at once, and calls `done` exactly once with the result. The stop token of `wait` cancels the attempt;
  // `done` then receives Timeout, unless the lock was granted before. The attempt keeps its session alive. The exit
  // of the process ends the attempt with Unavailable, so `done` should own the objects that it uses.
  void lock(const Wait& wait, Callback<Lock> done) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
};

}  // namespace witan
