// Push: offers one version to the followers of a configuration, and activates the version if all of them accept it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "client/connection/backoff.h"
#include "client/connection/range_follower.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/tally.h"

namespace witan::configuration {

struct PushRequest {
  std::string bytes{};
  std::optional<int64_t>
      restore{};  // pushes the bytes of this version instead; 0: of the version before the active one
  std::string author{};
  std::string note{};
  int canary_percent = 0;
  Duration canary_time = seconds(10);
  Duration patience = seconds(30);  // for each phase except Observing
  Duration ttl = seconds(10);
  Duration request_timeout = seconds(5);
};

enum class Phase : uint8_t {
  Waiting,     // for a server, or for the end of another push
  Offering,    // until all followers have accepted
  Starting,    // until the canaries use the version
  Observing,   // for the canary time
  Confirming,  // until the canaries have answered again, because the report of a dead canary stays for one TTL
  Spreading,   // the version is active; until all followers use it
};

struct Progress {
  Phase phase = Phase::Waiting;
  int64_t version = 0;  // 0 while waiting
  size_t done = 0;      // of the `total` followers that the phase waits for
  size_t total = 0;
};

struct PushEnd {
  // Errors: Refused after a rejection, a failed canary, a timeout or cancel(); Unknown if the version may be active;
  // the others come from the request or from the servers. After each error but Unknown, the version is never activated.
  Result<> outcome;
  VersionId version;  // the number is 0 if the version was not offered
  Reports reports;
  std::map<std::string, std::string> canaries;  // id -> name
};

// The offer and the offered version belong to a lease of the push, so they end with its process. Each write compares
// the keys that it was derived from, so a late write is either still right or has no effect.
//
// All calls and callbacks run on the loop of the Api. Callbacks must not destroy the push.
class Push {
 public:
  // Calls `on_progress`, if set, at each new phase and once a second, and `done` once. `api` must outlive the push.
  // The destructor abandons the push.
  Push(client::Api& api, Keys keys, PushRequest request, Function<void(const Progress&)> on_progress,
       Function<void(PushEnd)> done);

  // Ends the push soon. A version that is already activated stays active.
  void cancel();

 private:
  void start();
  void take_lease();
  // Starts to read and watch the keys of the view.
  void follow();
  // Empties a stale view when the first result of the next listing arrives, so that the reports stay during an outage.
  void drop_stale_view();
  // Starts the timers with the first complete view, and takes the next step with each.
  void on_current();
  void apply(const client::Event& event);

  void step();
  void enter(Phase phase);
  void on_timeout();
  void report_progress();
  void make_offer(History history);
  void collect_answers();
  void activate(History history);
  client::TxnRequest if_unchanged() const;
  enum class Write : uint8_t { Offer, Activation };
  void send(const client::TxnRequest& request, Write write);

  void end(Error error);
  void withdraw(const Error& error, Instant deadline);
  Result<> outcome_in(const client::TxnResponse& withdrawal, const Error& error) const;
  Error unknown_outcome() const;
  void finish(Result<> outcome);

  client::Api& api_;
  const Keys keys_;
  PushRequest request_;
  Function<void(const Progress&)> on_progress_;
  Function<void(PushEnd)> done_;
  std::optional<client::Session> session_;
  client::LeaseId lease_ = 0;

  // The view: the keys below Keys::state(), which are those of revision_ while the follower is current.
  client::Revision revision_ = 0;  // 0: the first listing is in progress
  bool stale_ = false;
  client::KeyValue history_key_;
  Result<History> history_;  // in history_key_
  client::KeyValue offer_key_;
  Tally tally_;
  std::optional<client::RangeFollower> follower_;

  Phase phase_ = Phase::Waiting;
  Offer offer_;                     // the value that the key should have
  std::optional<Error> objection_;  // the push waits a moment for the other answers, and then ends
  client::Revision needed_ = 1;     // older views are known to be outdated
  bool sending_ = false;            // a write or the pause after it is in progress
  size_t open_activations_ = 0;     // were sent, and have not certainly failed
  bool ending_ = false;

  env::Timer phase_timer_;
  env::Timer progress_timer_;
  env::Timer setup_timer_;  // until the push has a lease and a view
  env::Timer pause_;
  client::Backoff backoff_;
  Guard guard_;
};

}  // namespace witan::configuration
