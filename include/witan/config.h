// Config: a configuration that operators replace while programs run. ConfigAdmin: pushes and inspects its versions.
//
//   witan::Config<Limits> limits(client, "/config/limits", parse_limits, {.cache_file = "limits.cache"});
//   if (auto ready = limits.wait_ready(5s); !ready) complain(ready.error().message);
//   use(limits.current()->max_rate);
//
//   auto pushed = witan::ConfigAdmin(client, "/config/limits").push("max_rate=20");
//   if (!pushed) complain(pushed.outcome.error().message);
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class ConfigState;
}

struct ConfigOptions {
  // Keeps the last activated version that the program has used, so that the program starts while no server answers.
  // The file is replaced atomically, and keeps its owner, mode, ACL and symbolic link. A new file is readable only by
  // its owner. Empty: no file.
  std::string cache_file{};
  // The bytes to use, as version 0, until there is a version from the cache file or from the servers.
  std::optional<std::string> fallback{};
  // The name of this program in the results of pushes and in the status. Empty: "<host>:<process id>".
  std::string program{};
  // A version is undecided (see Config::Parser) while its parser has been running for longer.
  std::chrono::nanoseconds parse_timeout = std::chrono::seconds(10);
  // The program uses each activated version, but pushes do not ask it, and the status does not list it. Such a program
  // needs only the permission to read.
  bool observe = false;
};

// The part of Config<T> that does not depend on T. Copies share one follower, which ends with the last copy.
class WITAN_API ConfigBase {
 public:
  // Waits until current() is the newest activated version that the parser accepts, and pushes ask this program. If the
  // program has a version already, such as that of the cache file, the call succeeds at the end of the wait or after
  // ClientOptions::timeout, whichever comes first. After a success, current() is never null.
  //
  // Errors: Timeout, whose message tells whether no server answers, nothing was pushed, or the parser rejects all
  // versions; Invalid for a wrong name, or a fallback that the parser rejects. Refused if the user may not answer
  // pushes. Without a version, also at once: Refused if the user may not read the configuration; Invalid for wrong
  // credentials. The follower keeps trying.
  Result<> wait_ready(const Wait& wait) const;

  // The number of current(); 0 for the fallback, and while there is no version. Falls after a failed canary.
  int64_t version() const;
  // Whether current() is on trial, and not activated yet.
  bool in_canary() const;

  // Reports that `version` does not work in this program. A canary returns to its previous version at once, and the
  // push fails. An activated version stays in use, and the status shows the reason. Ignored if `version` is not in use.
  void report_failure(int64_t version, std::string reason) const;
  // Withdraws the report, for example after a repair.
  void clear_failure() const;

 protected:
  using Value = std::shared_ptr<const void>;
  using Parse = Callable<Result<Value>(std::string_view)>;
  using Notify = Callable<void(Value, int64_t)>;

  ConfigBase(const Session& session, std::string_view name, Parse parse, ConfigOptions options, Notify on_change);
  // For the bindings of languages whose callbacks run on other threads. A version counts as applied, and the next one
  // is announced, only after `done`, which must be called once, from any thread.
  using NotifyLater = Callable<void(Value, int64_t, Callable<void()> done)>;
  static ConfigBase with_later_notice(const Session& session, std::string_view name, Parse parse, ConfigOptions options,
                                      NotifyLater on_change);
  Value value() const;

 private:
  friend class library::ConfigState;
  explicit ConfigBase(std::shared_ptr<library::ConfigState> state);

  std::shared_ptr<library::ConfigState> state_;
};

// Follows the configuration `name`: the program uses the newest activated version that its parser accepts, and tells
// each push whether the parser accepts the new version.
template <class T>
class Config : public ConfigBase {
 public:
  // Rejects a version by an error or an exception; the pusher sees the message. The parser also gets versions that are
  // never activated, so it should have no effects. It runs on a thread of its own, except for the cache file and the
  // fallback, which the constructor parses. Calls overlap only after a call has exceeded ConfigOptions::parse_timeout.
  // The destructor does not wait for a running call, so the parser must own what it uses. Later callbacks of the
  // client, and so the exit of the process, wait for that call for a second at most.
  //
  // The codes Unavailable, Timeout, Exhausted and Io, and std::bad_alloc, leave the version undecided. A push fails as
  // after a rejection. An activated version is parsed again, and meanwhile the program takes no version that is older
  // than that of its cache file.
  using Parser = Callable<Result<T>(std::string_view bytes)>;
  // Called with the first version, and after each change of current(). A slow callback skips outdated versions.
  // An exception counts as report_failure() for that version.
  using OnChange = Callable<void(std::shared_ptr<const T> value, int64_t version)>;

  // Reads the cache file, and does not wait for servers. Pushes wait for this program as long as `session` lives.
  Config(const Session& session, std::string_view name, Parser parser, ConfigOptions options = {},
         OnChange on_change = {})
      : ConfigBase(session, name, untyped_parser(std::move(parser)), std::move(options),
                   untyped_callback(std::move(on_change))) {}
  // Uses a session of its own, with the default TTL.
  Config(const Client& client, std::string_view name, Parser parser, ConfigOptions options = {},
         OnChange on_change = {})
      : Config(Session(client), name, std::move(parser), std::move(options), std::move(on_change)) {}

  // The version in use; null until there is one. Never waits for the network or the parser. The value stays valid and
  // unchanged as long as the pointer is kept. A forked child keeps the version that it had at the fork.
  std::shared_ptr<const T> current() const { return std::static_pointer_cast<const T>(value()); }

 private:
  static Parse untyped_parser(Parser parser) {
    return [parser = std::move(parser)](std::string_view bytes) -> Result<Value> {
      Result<T> parsed = parser(bytes);
      if (!parsed) return std::move(parsed).error();
      return Value(std::make_shared<const T>(std::move(parsed).value()));
    };
  }
  static Notify untyped_callback(OnChange on_change) {
    if (!on_change) return {};
    return [on_change = std::move(on_change)](const Value& parsed, int64_t number) {
      on_change(std::static_pointer_cast<const T>(parsed), number);
    };
  }
};

// ---- For operators ------------------------------------------------------------------------------

// The report of one live program.
struct ConfigFollower {
  std::string id;                    // unique
  std::string program;               // ConfigOptions::program
  std::optional<int64_t> version{};  // in use
  bool busy = false;                 // its callback or the write of its cache file has not ended
  int64_t accepted = 0;              // the offered version, if its parser has accepted that version
  int64_t rejected = 0;              // a version that its parser has rejected, or that has failed in use
  std::string reason{};              // for `rejected`
  std::string warning{};             // about anything else, such as its cache file
};

// An activated version.
struct ConfigVersion {
  int64_t number = 0;  // rises with each push, also with a push that fails
  size_t size = 0;
  std::chrono::time_point<std::chrono::system_clock, std::chrono::milliseconds> time{};  // by the pusher's clock
  std::string author{};
  std::string note{};
  int64_t restores = 0;  // after a rollback: the version that has the same bytes
};

struct ConfigStatus {
  struct Unreadable {
    std::string key;
    std::string reason;
  };

  std::optional<ConfigVersion> active;
  int64_t offered = 0;  // the version of the push in progress; 0: none
  bool canary = false;  // some programs try the offered version
  std::vector<ConfigFollower> followers;
  std::vector<Unreadable> unreadable;
};

struct PushProgress {
  enum class Phase : uint8_t {
    Waiting,     // for the end of another push
    Offering,    // until all programs have accepted
    Starting,    // until the canaries use the version
    Observing,   // for PushOptions::canary_time
    Confirming,  // until the canaries have shown that they still run
    Spreading,   // the version is active; until all programs use it
  };
  Phase phase = Phase::Waiting;
  int64_t version = 0;  // 0 while waiting
  size_t done = 0;      // of the `total` programs that the phase waits for
  size_t total = 0;
};

struct PushOptions {
  std::string note{};    // for the history
  std::string author{};  // for the history. Empty: "<user>@<host>"
  // This share of the programs, rounded up, uses the version for `canary_time` before the activation. The push fails
  // if a canary ends, loses its lease or calls report_failure(). Programs that have no version yet are no canaries.
  int canary_percent = 0;
  std::chrono::nanoseconds canary_time = std::chrono::seconds(10);
  // For each phase. Should exceed the TTLs of the programs, because a dead program counts until its lease ends.
  std::chrono::nanoseconds timeout = std::chrono::seconds(30);
  // The push is abandoned this long after its process has died.
  std::chrono::nanoseconds ttl = std::chrono::seconds(10);
  std::stop_token stop{};                             // abandons the push, unless the version is active already
  Callable<void(const PushProgress&)> on_progress{};  // at each new phase, and once a second
};

struct PushResult {
  // No error: the version was activated. Refused: a program has rejected the version or has not answered, a canary has
  // failed, another push has not ended, or the push was stopped. Invalid: the version exceeds 1 MiB. After each error
  // but Unknown, the previous version stays active.
  Result<> outcome;
  int64_t version = 0;  // 0 if the version was not offered
  // At the end of the push. Then follow, with a warning, the programs that have ended while they applied the version.
  std::vector<ConfigFollower> followers{};
  std::vector<std::string> canaries{};  // ids

  explicit operator bool() const { return outcome.has_value(); }
};

// Each function fails with Invalid for a wrong name. All but status() fail with Corrupt for an unreadable history.
class WITAN_API ConfigAdmin {
 public:
  ConfigAdmin(const Client& client, std::string name);

  // Offers `bytes` to the live programs, and activates them in one revision when all have accepted. Then waits until
  // the programs use the version, for PushOptions::timeout at most. Pushes of one configuration wait for each other.
  PushResult push(std::string bytes, PushOptions options = {}) const;
  void push(std::string bytes, PushOptions options, Callable<void(PushResult)> done) const;

  // Pushes the bytes of an earlier version as a new version; 0: of the version before the active one. Errors: those of
  // push() and of read().
  PushResult rollback(int64_t version = 0, PushOptions options = {}) const;
  void rollback(int64_t version, PushOptions options, Callable<void(PushResult)> done) const;

  Result<ConfigStatus> status() const;
  void status(Callback<ConfigStatus> done) const;

  // The last 16 activated versions, the active one first.
  Result<std::vector<ConfigVersion>> history() const;
  void history(Callback<std::vector<ConfigVersion>> done) const;

  // The bytes of a version; 0: of the active one. Errors: NotFound if the version is not in the history; Corrupt if
  // someone has changed its key.
  Result<std::string> read(int64_t version = 0) const;
  void read(int64_t version, Callback<std::string> done) const;

 private:
  std::shared_ptr<library::Engine> engine_;
  std::string name_;
};

}  // namespace witan
