// SessionState: the state that the handles of one session share.
#pragma once

#include <atomic>
#include <memory>
#include <stop_token>
#include <string>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/library/engine.h"
#include "client/library/lease_stops.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "witan/wait.h"

namespace witan::library {

// The lease that a session holds now; 0 if none. Written on the loop, read on any thread.
using CurrentLease = std::shared_ptr<std::atomic<client::LeaseId>>;

// A session that reports the deadlines of its leases to the LeaseStops. Lives on the loop.
class ReportingSession {
 public:
  ReportingSession(client::Api& api, Duration ttl, LeaseStops& stops, CurrentLease current);
  ~ReportingSession() { on_lost(); }
  ReportingSession(const ReportingSession&) = delete;
  ReportingSession& operator=(const ReportingSession&) = delete;

  client::Session& session() { return session_; }

 private:
  void on_lost() { stops_.lose(current_->exchange(0)); }
  void on_deadline(client::LeaseId lease);

  LeaseStops& stops_;
  const CurrentLease current_;
  client::Session session_;
};

// All functions may be called from any thread.
class SessionState {
 public:
  SessionState(const std::shared_ptr<Engine>& engine, Duration ttl);

  Engine& engine() const { return session_.engine(); }
  const std::shared_ptr<Engine>& shared_engine() const { return session_.shared_engine(); }
  client::LeaseId lease() const { return *lease_; }
  Duration ttl() const { return ttl_; }  // as requested

  // Waits for the first place in the queue of `name`. Errors: Timeout if the wait ended; otherwise those of Queue.
  Result<client::Place> enter(const std::string& name, std::string value, const Wait& wait);

  // Runs `task` on the loop. Requires: the process was not forked.
  void run(Function<void(client::Session&)> task);
  // Called on the loop only.
  client::Session& on_loop() const { return session_.object().session(); }

 private:
  const Duration ttl_;
  const CurrentLease lease_ = std::make_shared<std::atomic<client::LeaseId>>(0);
  OnLoop<ReportingSession> session_;
};

}  // namespace witan::library
