// Follower: the receiving side of a configuration that is pushed to many programs. Selects the version that one program
// uses.
//
// A push (push.h) resembles a two-phase commit. It first publishes a version as the *offer*. Each follower *examines*
// the offer: it reads the bytes and runs the program's parser. The follower writes the *verdict* to its *report*, a key
// under its lease. If all accept, the push *activates* the version by adding it to the *history*. Before that, the push
// may let some followers, the *canaries*, use the offer on trial.
//
// Each event only updates fields and calls reconcile(). docs/internals/formats/configuration.md describes the keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/backoff.h"
#include "client/connection/cache.h"
#include "client/connection/session.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"
#include "recipes/configuration/format.h"
#include "recipes/configuration/reporter.h"

namespace witan::configuration {

using Parsed = std::shared_ptr<const void>;  // the result of the program's parser

// A version that the parser has accepted.
struct Version {
  VersionId id;
  Blob bytes;
  Parsed parsed;
};

// Whether an error of the parser describes the state of the machine, and so gives no verdict on the version.
bool is_temporary(const Error& error);

// For FollowerOptions::earlier_version, if the number is unknown. Counts as newer than each version.
inline constexpr int64_t kUnknownVersion = kMaxNumber + 1;

struct FollowerOptions {
  std::string name;    // of the program
  uint64_t token = 0;  // random; part of the key of the report
  Duration parse_timeout = seconds(10);
  std::optional<Version> initial{};  // from the cache file, or the fallback
  std::string cache_warning{};       // why the cache file was not used
  // The version of the cache file, if the parser has failed on it with a temporary error. `parsed` is null.
  std::optional<Version> unparsed{};
  // The number of the version that the program had before this start, unless `initial` or `unparsed` has that version.
  int64_t earlier_version = 0;
  bool observes = false;  // writes no report, and ignores offers
};

// The follower uses the newest activated version that the parser accepts, or the offered version while the follower is
// a canary. If the parser accepts none, the follower keeps its version. It watches only the history and the offer.
//
// A version is undecided after a temporary error, while its parser hangs, and while its key is damaged. The follower
// reports such a version as rejected, and examines it again. Meanwhile the follower may move forward to another
// version, but never back.
//
// All calls and callbacks run on the loop of the session's Api. Handlers must not call or destroy the follower, and
// must call each `done` once, after they have returned.
class Follower {
 public:
  // Each parser that hangs keeps a thread. At this number of running calls, further versions are rejected.
  static constexpr size_t kMostParsers = 4;

  struct Handlers {
    // Starts the parser. Calls overlap only after a call has exceeded the parse timeout. If the start fails,
    // `done` must be dropped, and the version is undecided.
    Function<Result<>(const Blob& bytes, Function<void(Result<Parsed>)> done)> parse;
    // The version in use, or its role, has changed.
    Function<void(const Version& version, bool canary)> use;
    // Notifies the program of the version in use. Calls do not overlap, and skip outdated versions. Optional.
    Function<void(const Version& version, Task done)> announce;
    // Writes an activated version to the cache file. Calls do not overlap. Optional.
    Function<void(const Version& version, Function<void(Result<>)> done)> store;
    // Tells what is missing until the follower has selected and stored its version, and takes part in pushes. The code
    // is Refused or Invalid if a refused read ends the wait (client::Resumption), and otherwise Timeout.
    Function<void(const Result<>& ready)> on_readiness;
    // Passes Reporter::denial_at_start() before each call of on_readiness. Optional.
    Function<void(const std::optional<Error>& denial)> on_denial;
  };

  // `session` must outlive the follower. Handlers may run inside the constructor.
  Follower(client::Session& session, Keys keys, FollowerOptions options, Handlers handlers);

  // Reports that the version in use does not work, and leaves the canary. Ignored unless `number` is in use.
  void report_failure(int64_t number, std::string reason);
  void clear_failure();

 private:
  struct Rejection {
    // Each kind but Final leaves the version undecided.
    enum class Kind : uint8_t {
      Final,       // the verdict of the parser
      Temporary,   // the parser has not started, or has returned a temporary error
      Hanging,     // no retry, because each call that hangs keeps a thread
      Unreadable,  // the key is missing or damaged
    };

    Kind kind = Kind::Final;
    std::string reason;
    Duration pause{};  // before retry_at
    Instant retry_at = Instant::never();
  };

  // Takes a new history or offer.
  void on_update(const client::CacheUpdate& update);
  // Derives all actions from the present state.
  void reconcile();
  // The versions that may become stable_, the best one first.
  std::vector<VersionId> candidates() const;
  // Whether a restore may have rolled the history back, and an administrator can still correct the history.
  bool awaits_end_of_restore() const;
  // Sets stable_ to the best candidate that is accepted. Returns the better candidates without a verdict, in order.
  std::vector<VersionId> select_stable();
  // Drops the results for versions that cannot be selected any more.
  void drop_obsolete_results();
  // Whether the program must use the offer now.
  bool is_canary() const;

  // Starts to examine one of `wanted` or the offer, or sets the timer of the next retry.
  void examine_next(std::vector<VersionId> wanted);
  // Reads the bytes of a version, and passes them to parse().
  void fetch(const VersionId& id);
  // Starts the parser and its timeout.
  void parse(const VersionId& id, const Blob& bytes);
  void on_parsed(const VersionId& id, const Blob& bytes, Result<Parsed> parsed);
  // Records the rejection, and the time of its retry if the kind has one.
  void reject(const VersionId& id, Rejection::Kind kind, std::string reason);
  // Lets the next examination start.
  void end_examination();

  // Passes a changed version or role to the handlers.
  void use(const Version& version, bool canary);
  // Writes stable_ to the cache file, with retries.
  void store();
  Report report() const;
  // The most urgent problem: with the offer, the active version, the version in use, or a newer offer that has ended.
  std::optional<Problem> problem() const;
  // The argument of Handlers::on_readiness. `wanted` is the result of select_stable().
  Result<> readiness(const std::vector<VersionId>& wanted) const;
  // The reason why a follower that has examined all candidates is not ready; empty if the follower is ready.
  std::string reason_not_ready() const;

  const client::Session& session_;
  client::Api& api_;
  const Keys keys_;
  const std::string name_;
  const bool observes_;
  const Duration parse_timeout_;
  Handlers handlers_;

  History history_;  // the last readable one
  std::optional<Offer> offer_;
  VersionId last_offer_;  // stays after the end of the offer
  std::string history_warning_;
  std::optional<Error> read_error_;  // of the last read, if it has failed

  std::optional<Version> stable_;            // the version to use outside a canary
  std::optional<Version> unparsed_;          // of FollowerOptions, until a version is selected
  int64_t min_version_;                      // no older version is selected while a better candidate is undecided
  std::map<VersionId, Version> accepted_;    // after reconcile(): only the offer
  std::map<VersionId, Rejection> rejected_;  // only candidates, and last_offer_
  std::optional<Problem> failure_;           // from report_failure()
  std::optional<VersionId> examining_;       // is being read or parsed
  bool parsing_ = false;                     // examining_ was read
  size_t parsers_ = 0;                       // calls of Handlers::parse without a result

  std::optional<VersionId> used_;
  bool canary_ = false;  // used_ is the offer
  std::optional<VersionId> announced_;
  bool announcing_ = false;
  VersionId stored_;  // the last version passed to Handlers::store
  bool storing_ = false;
  std::string cache_warning_;

  env::Timer examination_timer_;  // the parse timeout, or the pause after a failed read
  env::Timer retry_timer_;        // for Rejection::retry_at
  env::Timer store_timer_;
  client::Backoff backoff_;
  Guard guard_;
  Reporter reporter_;
  client::Cache cache_;
};

}  // namespace witan::configuration
