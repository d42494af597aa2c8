// Push: offers one version to the followers of a configuration, and activates the version if all of them accept it.
//
// The *followers* are the programs that use the configuration (follower.h). A push resembles a two-phase commit through
// keys (docs/internals/formats/configuration.md):
//
//   1. The push writes the version and the *offer*. The offer's key is also the lock against other pushes.
//   2. Each follower parses the version, and votes in its *report*.
//   3. Optionally some followers, the *canaries*, use the version for a time.
//   4. One transaction *activates* the version: it adds the version to the *history*, if no vote has changed.
//
// While a restored cluster holds writes, no follower can vote and no lease is granted. The push of an administrator
// then takes only step 4, so that the followers never return to the restored version.
//
// The push watches these keys, and derives each write from its local copy, the *view*. The view also shows whether a
// write with a lost response has committed.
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
  // For a rollback: pushes the bytes of this version instead. 0 means the version before the active one.
  std::optional<int64_t> restore{};
  std::string author{};
  std::string note{};
  int canary_percent = 0;
  Duration canary_time = seconds(10);
  Duration patience = seconds(30);  // the timeout of each phase except Observing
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

// The warning of a follower of PushEnd::departed in a witan::PushResult.
inline constexpr const char* kDeparted = "has ended or lost its lease before it had applied the version";

struct PushEnd {
  // Errors: Refused after a rejection, a failed canary, a timeout or cancel(); Unknown if the version may be active;
  // the others come from the request or from the servers. After each error but Unknown, the version is never activated.
  Result<> outcome;
  VersionId version;  // the number is 0 if the version was not offered
  Reports reports;
  std::map<std::string, std::string> canaries;  // id -> name
  Reports departed{};                           // have ended after the activation, and before they had applied it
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
  // Validates the request, and reads the old version for a rollback.
  void start();
  void take_lease();
  void on_grant_refused(const Error& error);
  // Reads the history, and activates the version without an offer.
  void repair_during_hold();
  void send_repair(const client::RangeResponse& history);
  // Starts to read and watch the keys of the view.
  void start_watch();
  // Empties a stale view when the first result of the next listing arrives, so that the reports stay during an outage.
  void drop_stale_view();
  // Starts the timers with the first complete view, and takes the next step with each.
  void on_current();
  void apply(const client::Event& event);

  // Derives the next phase or write from the view. Does nothing while a write is in flight or the view is outdated.
  void advance();
  void enter(Phase phase);
  void on_timeout();
  void report_progress();
  // Takes the next version number, and writes the offer and the version under the lease.
  void make_offer(History history);
  // Evaluates the reports while the offer exists: aborts, moves through the canary phases, or activates.
  void collect_answers();
  void activate(History history);
  // Adds the writes that activate the version to `request`, and the condition that no report has changed since
  // revision_. `history` has the version's number as its last one.
  void add_activation(client::TxnRequest& request, History history) const;
  // Returns a transaction that requires the history and the offer to be as in the view.
  client::TxnRequest if_unchanged() const;
  enum class Write : uint8_t { Offer, Activation };
  void send(const client::TxnRequest& request, Write write);

  // Ends the push early. The outcome is still a success if the version turns out to be active.
  void abort(Error error);
  // Deletes the own offer. Retries until `deadline` only while an activation may have committed.
  void withdraw(const Error& error, Instant deadline);
  // Decides from the response to withdraw() whether an activation without a response has committed.
  Result<> outcome_in(const client::TxnResponse& withdrawal, const Error& error) const;
  Error unknown_outcome() const;
  // Releases the lease and calls `done`.
  void finish(Result<> outcome);

  client::Api& api_;
  const Keys keys_;
  PushRequest request_;
  Function<void(const Progress&)> on_progress_;
  Function<void(PushEnd)> done_;
  std::optional<client::Session> session_;
  client::LeaseId lease_ = 0;

  // The view: the keys below Keys::state(), which are those of revision_ while watch_ is current.
  client::Revision revision_ = 0;  // 0: the first listing is in progress
  bool stale_ = false;
  client::KeyValue history_key_;
  Result<History> history_;  // in history_key_
  client::KeyValue offer_key_;
  Tally tally_;  // the reports, and the counts of their votes
  std::optional<client::RangeFollower> watch_;

  Phase phase_ = Phase::Waiting;
  Offer offer_;                        // the value that the key should have
  std::optional<Error> objection_;     // the push waits a moment for the other answers, and then ends
  client::Revision min_revision_ = 1;  // older views are known to be outdated
  bool sending_ = false;               // a write or the pause after it is in progress
  size_t open_activations_ = 0;        // were sent, and have not certainly failed
  bool ending_ = false;

  env::Timer phase_timer_;
  env::Timer progress_timer_;
  env::Timer setup_timer_;                   // until the push has a lease and a view
  env::Timer departure_timer_{api_.loop()};  // see kOrderlyDeparture
  env::Timer pause_;
  client::Backoff backoff_;
  Guard guard_;
};

}  // namespace witan::configuration
