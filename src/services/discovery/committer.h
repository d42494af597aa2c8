// Committer: runs a plan on a current view, commits its Draft, and runs the plan again after a conflict.
//
// If the memory quota refuses a draft that keeps health true, the plan runs again, and its commands are marked
// `despite_quota`. So only a cluster at its quota needs the feature level of that mark.
#pragma once

#include <memory>
#include <utility>

#include "foundation/base/guard.h"
#include "foundation/base/log.h"
#include "services/discovery/draft.h"
#include "services/discovery/live_view.h"

namespace witan::discovery {

// Fills a draft. An error discards the draft. A plan may run several times.
using Plan = Function<Result<>(Draft&)>;

class Committer {
 public:
  // All references must outlive the committer. Its destructor drops unfinished work without a callback.
  Committer(env::Loop& loop, node::StateClient& client, LiveView& live, Rng rng, Logger log = {})
      : loop_(loop), client_(client), live_(live), rng_(rng), log_(std::move(log)) {}

  // Receives the notes of committed drafts.
  const Logger& log() const { return log_; }

  // Sets the function that stores the secret for Draft::await_secret(). Without it, such a draft is committed as it is.
  using StoreSecret = Function<void(Function<void(Result<>)> done)>;
  void set_store_secret(StoreSecret store) { store_secret_ = std::move(store); }

  // `done` gets the error of the plan or of the cluster. Only after Code::Unknown may the draft have been committed; it
  // is never sent again then (core P2). A draft without writes needs no log entry.
  void run(Plan plan, Function<void(Result<>)> done);
  // The same, but the first attempt uses the view as it is. `done` may run within this call. Requires a ready view.
  void run_stale(Plan plan, Function<void(Result<>)> done);

 private:
  struct Work;
  using WorkPtr = std::unique_ptr<Work>;

  void sync(WorkPtr work);
  void attempt(WorkPtr work);
  void proceed(WorkPtr work);
  void renew(WorkPtr work);
  void grant(WorkPtr work);
  void commit(WorkPtr work);
  void propose(WorkPtr work, const store::Body& body, Function<void(WorkPtr, store::Revision)> applied);
  void revoke(Lease lease);

  env::Loop& loop_;
  node::StateClient& client_;
  LiveView& live_;
  Rng rng_;
  const Logger log_;
  StoreSecret store_secret_;
  Guard guard_;
};

}  // namespace witan::discovery
