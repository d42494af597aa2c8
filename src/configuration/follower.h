// Follower: selects the version of a configuration that one program uses, answers offers, and reports both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/blob.h"
#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "base/time.h"
#include "client/backoff.h"
#include "client/cache.h"
#include "client/session.h"
#include "configuration/format.h"
#include "configuration/reporter.h"
#include "env/timer.h"

namespace witan::configuration {

using Parsed = std::shared_ptr<const void>;  // the result of the program's parser

// A version that the parser has accepted.
struct Version {
  VersionId id;
  Blob bytes;
  Parsed parsed;
};

struct FollowerOptions {
  std::string name;    // of the program
  uint64_t token = 0;  // random
  Duration parse_timeout = seconds(10);
  std::optional<Version> initial{};  // from the cache file, or the fallback
  std::string cache_warning{};       // why the cache file was not used
};

// The follower uses the newest activated version that the parser accepts, or the offered version while the follower is
// a canary. If the parser accepts none, the follower keeps its version. It watches only the history and the offer.
//
// All calls and callbacks run on the loop of the session's Api. Handlers must not call or destroy the follower, and
// must call each `done` once, after they have returned.
class Follower {
 public:
  // Each parser that hangs keeps a thread. At this number of running calls, further versions are rejected.
  static constexpr size_t kMostParsers = 4;

  struct Handlers {
    // Starts the parser. Calls overlap only after a call has exceeded the parse timeout, which rejects its version
    // until the call returns. After an error, `done` must be dropped, and the version is tried again later.
    Function<Result<>(const Blob& bytes, Function<void(Result<Parsed>)> done)> parse;
    // The version in use, or its role, has changed.
    Function<void(const Version& version, bool canary)> use;
    // Notifies the program of the version in use. Calls do not overlap, and skip outdated versions. Optional.
    Function<void(const Version& version, Task done)> announce;
    // Writes an activated version to the cache file. Calls do not overlap. Optional.
    Function<void(const Version& version, Function<void(Result<>)> done)> store;
    // Tells what is missing until the follower has selected and stored its version, and takes part in pushes. Empty if
    // nothing is missing.
    Function<void(const std::string& missing)> on_readiness;
  };

  // `session` must outlive the follower. Handlers may run inside the constructor.
  Follower(client::Session& session, Keys keys, FollowerOptions options, Handlers handlers);
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Reports that the version in use does not work, and leaves the canary. Ignored unless `number` is in use.
  void report_failure(int64_t number, std::string reason);
  void clear_failure();

 private:
  struct Rejection {
    std::string reason;
    Instant retry_at = Instant::never();  // set if the parser has not seen the version
  };

  void on_update(const client::CacheUpdate& update);
  void step();
  std::optional<VersionId> select();
  void forget();
  bool needs_parser(const VersionId& id) const;
  bool is_canary() const;

  void fetch(const VersionId& id);
  void parse(const VersionId& id, const Blob& bytes);
  void on_parsed(const VersionId& id, const Blob& bytes, Result<Parsed> parsed);
  void reject_for_now(const VersionId& id, std::string reason);
  void end_examination();

  void use(const Version& version, bool canary);
  void store();
  Report report() const;
  std::optional<Problem> problem() const;
  std::string missing(bool selected) const;

  client::Api& api_;
  const Keys keys_;
  const std::string name_;
  const Duration parse_timeout_;
  Handlers handlers_;

  History history_;  // the last readable one
  std::optional<Offer> offer_;
  VersionId last_offer_;
  std::string history_warning_;
  std::string read_error_;  // of the last read, if it has failed

  std::optional<Version> stable_;            // the version to use outside a canary
  std::map<VersionId, Version> accepted_;    // between two steps: only the offer
  std::map<VersionId, Rejection> rejected_;  // only versions of history_, and last_offer_
  std::optional<Problem> failure_;
  std::optional<VersionId> examining_;  // is being read or parsed
  bool parsing_ = false;                // examining_ was read
  size_t parsers_ = 0;                  // calls of Handlers::parse without a result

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
