// Barrier: programs wait while another program keeps the barrier closed.
// DoubleBarrier: a fixed number of programs begin a step together and end it together.
//
//   witan::DoubleBarrier step(session, "/barriers/step", 3);
//   auto round = step.enter(1min);
//   if (round) compute(round->stop_token());
//   if (round && round->leave(1min)) use_all_results();
//
// The callback forms behave as that of Mutex::lock().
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

namespace library {
struct RoundMaker;
}

// The name of a barrier, which is closed as long as a result of close() is held. The barrier also opens when the holder
// dies, so the holder should record its success with Holding::transaction().
//
// With a limit of zero, a call waits only for the answer of a server. Errors:
//   Timeout  the wait ended
//   Refused  a key below "<name>/" has no lease or does not belong to a barrier; the message names the key
class WITAN_API Barrier {
 public:
  // Nothing else may be stored below "<name>/".
  Barrier(const Session& session, std::string name);

  // Closes the barrier. Waits only for servers, because any number of programs may keep the barrier closed together.
  Result<Holding> close(const Wait& wait) const;
  void close(const Wait& wait, Callback<Holding> done) const;

  // Waits until the barrier is open, or has been open since the call. Writes nothing.
  Result<> wait(const Wait& wait) const;
  void wait(const Wait& wait, Callback<void> done) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
};

// This program's part in one round of a DoubleBarrier. The fencing token is the same for all participants of the round,
// and higher than those of earlier rounds. A participant that dies, or releases its Round before the end of leave(),
// does not block the others, but makes their leave() fail.
class WITAN_API Round : public Holding {
 public:
  // Reports that this participant has finished, and waits until each other participant has finished or is gone.
  // Succeeds if all have finished. Releases the Round, unless leave() may be called again. Errors:
  //   Timeout    the wait ended; leave() may be called again
  //   Exhausted  the cluster is full or overloaded; leave() may be called again
  //   Refused    another participant is gone, and the rest have finished; or, if is_lost(), this Round is lost
  //   Unknown    the round has ended, but the history that shows its outcome was compacted
  Result<> leave(const Wait& wait);
  void leave(const Wait& wait, Callback<void> done);

 private:
  friend struct library::RoundMaker;
  Round(std::shared_ptr<library::HoldingState> state, std::string name, size_t count);

  std::string name_;
  size_t count_;
};

// The name of a double barrier. Each `count` arrivals form a round, in the order of their arrival, so the barrier can
// be used again at once. A round does not wait for earlier rounds. A session may take part several times.
class WITAN_API DoubleBarrier {
 public:
  // All programs must give the same `count`, from 1 to 128. Nothing else may be stored below "<name>/".
  DoubleBarrier(const Session& session, std::string name, size_t count);

  // Waits until `count` participants have arrived. Errors:
  //   Timeout    the wait ended; a round that began at the same moment counts this participant as gone
  //   Refused    another program uses another count, or a key below "<name>/" is foreign or has no lease; the message
  //              names the key
  //   Invalid    the count is out of range
  //   Exhausted  the barrier has 1,024 waiters and participants
  Result<Round> enter(const Wait& wait) const;
  void enter(const Wait& wait, Callback<Round> done) const;

 private:
  std::shared_ptr<library::SessionState> session_;
  std::string name_;
  size_t count_;
};

}  // namespace witan
