// AccessControl: what a front end needs to identify its callers, limit them, record their requests, and change the
// tables. The decisions about keys are the store's (core C6). Each front end has one.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "core/auth/judge.h"
#include "core/node/state_client.h"
#include "core/serving/access/login_tokens.h"
#include "core/serving/access/options.h"
#include "core/serving/access/passwords.h"
#include "core/serving/access/table_changes.h"
#include "foundation/base/rng.h"
#include "foundation/env/network.h"

namespace witan::api {

// The subject of a client with a verified certificate, on a port whose certificates name users; otherwise empty.
std::string subject_of_certificate(const env::PeerInfo& peer);
// True for a certificate of `witan grant`. Such a certificate may have been revoked, so only its subject has rights.
bool has_issued_certificate(const env::PeerInfo& peer);

// True for a user or token, and for a caller without credentials whose role has a right on keys.
bool is_user(const auth::Standing& caller);

// Appends a name to the targets of a request, after a space. Omits an empty name, and names that no line has room for.
void add_target(std::string& targets, std::string_view name);

class AccessControl {
 public:
  // `loop` and `client` must outlive this object.
  AccessControl(env::Loop& loop, node::StateClient& client, const AccessOptions& options);

  const AccessOptions& options() const { return options_; }
  env::Loop& loop() const { return loop_; }
  // The time of the majority's clocks (env::ClusterTime).
  WallTime now() const { return options_.time.now(loop_); }
  const auth::Judge& judge() const { return client_.judge(); }
  bool enabled() const { return judge().enabled(); }
  auth::Standing standing(std::string_view subject) const { return judge().standing(subject, now()); }

  // ---- Logins
  // Checks a password against current tables, or against this member's if there is no leader and `may_be_stale` is
  // true. `done` gets the subject after the call has returned. Errors: Refused, for a wrong name or password;
  // Exhausted; Unavailable.
  struct Login {
    std::string remote;
    std::string user;
    std::string password;
    bool may_be_stale = false;
    // An unknown user takes as long as a wrong password. False for an API whose answer shows the difference anyway.
    bool hides_users = true;
  };
  void log_in(Login login, Function<void(Result<std::string>)> done);
  // See LoginTokens. `subject` is a result of log_in().
  std::optional<std::string> issue_token(std::string_view subject, LoginKind kind = LoginKind::Program) const;
  std::optional<std::string> subject_of_token(std::string_view token);
  // The subject of a login token, or of the secret of a token of Consul; nullopt if it is unknown or has expired.
  std::optional<std::string> subject_of_any_token(std::string_view token);
  // The subject of a login token whose only fault may be its age.
  std::optional<std::string> subject_of_expired_token(std::string_view token) const;
  // True if the token may be newer than the tables of this loop, so that its request should wait for a sync().
  bool may_lag_behind(std::string_view token) const;

  // ---- Changes of the tables
  TableChanges& changes() { return changes_; }
  // See Passwords::hash().
  void hash_password(std::string_view remote, std::string password, Function<void(Result<std::string>)> done);
  // Passes true if `hash` is a hash of the password. See Passwords::verify().
  void compare_password(std::string password, std::string hash, Function<void(Result<bool>)> done) {
    passwords_.verify("", std::move(password), {.user = "", .hash = std::move(hash)}, std::move(done));
  }
  std::string new_secret(size_t bytes);
  // A random UUID.
  std::string new_id();
  // Makes the change switch access control on.
  void enable(auth::Change& change);

  // ---- The trial

  // Makes the change start a trial. Error: Refused, if access control is on or the feature level is too low.
  Result<> start_trial(auth::Change& change);
  bool on_trial() const { return judge().on_trial(); }
  auth::Standing standing_if_enabled(std::string_view subject) const {
    return judge().standing_if_enabled(subject, now());
  }
  // Has no effect outside a trial.
  void note_missing(const auth::TriedCaller& caller, const auth::MissingRight& missing) const {
    client_.note_missing(caller, missing);
  }

  // ---- Limits
  // Counts a request. False: the caller exceeds its rate.
  bool admit(std::string_view subject) {
    return options_.limits == nullptr || options_.limits->admit(standing(subject), loop_.now());
  }
  // For store::LeaseGrant::max_owned.
  uint32_t max_leases(std::string_view subject) const {
    return options_.limits == nullptr ? 0 : options_.limits->leases_of(standing(subject));
  }
  uint32_t max_sessions(std::string_view subject) const {
    return options_.limits == nullptr ? 0 : options_.limits->sessions_of(standing(subject));
  }

  // ---- The audit log. APIs record all requests that change something, logins, and denied requests.
  bool audits() const { return options_.audit != nullptr; }
  // True if audit() may need the record of any request. That is so without an audit log, too, for the log of denials.
  bool records() const { return audits() || (options_.on_denial != nullptr && enabled()); }
  void audit(const AuditRecord& record) const;

 private:
  enum class Password : uint8_t { Current, Previous };
  void verify(Login login, Function<void(Result<std::string>)> done, Password which = Password::Current);

  env::Loop& loop_;
  node::StateClient& client_;
  const AccessOptions options_;
  Rng rng_;
  Passwords passwords_;
  LoginTokens tokens_;
  TableChanges changes_;
  Guard guard_;
};

}  // namespace witan::api
