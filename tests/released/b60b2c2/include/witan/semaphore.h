// Semaphore: limits how many programs on several machines do something at the same time.
//
//   witan::Semaphore restarts(session, "/limits/restarts", 2);
//   if (auto permit = restarts.acquire(10min)) restart(permit->stop_token());
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

// Held from Semaphore::acquire() until its destruction. Read the comment of Holding first. Fencing tokens rise in the
// order of arrival. Several permits are valid at once, so a lower token does not show that a permit is lost.
class WITAN_API Permit : public Holding {
 private:
  friend struct library::Access;
  using Holding::Holding;
};

// The name of a semaphore. Attempts are served in the order of their arrival. A session may hold several permits.
class WITAN_API Semaphore {
 public:
  // All programs must give the same number of `permits`, from 1 to 1,000. The number can change while no program holds
  // or awaits a permit. Nothing else may be stored below "<name>/".
  Semaphore(const Session& session, std::string name, size_t permits);

  // Waits for one permit; with a limit of zero, only for the answer of a server. Errors:
  //   Timeout  the wait ended; this call holds no permit
  //   Refused  another program uses another number, or a key below "<name>/" is foreign or has no lease; the message
  //            names the key
  //   Invalid  the number of permits is out of range
  Result<Permit> acquire(const Wait& wait) const;
  // The callback form: as that of Mutex::lock().
  void acquire(const Wait& wait, Callback<Permit> done) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
  size_t permits_;
};

}  // namespace witan
