// Judge: resolves an authenticated caller to its Rights, in one immutable version of the users, roles, policies and
// tokens (tables.h). The store and each API loop have their own Judge.
//
// A *subject* names a caller whose credentials an API has verified. It is one of the principals of a command:
//   ""                  a caller without credentials
//   "user:7:alice"      a user who knew the password of revision 7; 0: proven by a certificate or by SASL
//   "user:1#ab:alice"   a user whose certificate carries the credential id "ab". No password has the revision 1
//   "token:<accessor>"  a token of Consul
//   "member:"           the member itself, which has all rights, like ZooKeeper's "super:"
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "core/auth/rights.h"
#include "core/auth/tables.h"
#include "foundation/base/time.h"

namespace witan::auth {

inline constexpr std::string_view kMemberSubject = "member:";
// `credentials` is the revision of the password, so that a new password invalidates earlier logins.
std::string user_subject(std::string_view name, uint32_t credentials);
// `credential_id` is the text of a certificate, and may be any text.
std::string certified_subject(std::string_view name, std::string_view credential_id);
std::string token_subject(std::string_view accessor);
// Empty if the subject is of another kind.
std::string_view user_of(std::string_view subject);
std::string_view accessor_of(std::string_view subject);
// The revision of the password: 7 for "user:7:alice". Requires the subject of a user.
uint32_t credentials_of(std::string_view subject);
// Returns the subject among the principals of a command, which also include the identities for ZooKeeper's ACLs.
// "member:" and "super:" have precedence; otherwise the last user or token counts.
std::string_view subject_of(std::span<const std::string_view> principals);
// For logs: "user alice", "token <accessor>", "anonymous".
std::string describe_subject(std::string_view subject);

// Returns a hash that can replace Token::secret in the tables. A Judge still recognizes the secret then, but does not
// accept the hash as a credential. A secret that is hashed already is returned unchanged.
std::string hashed_secret(std::string_view secret);

// The owner id that all callers without credentials share. No user or token is created at revision 1.
inline constexpr uint32_t kAnonymousOwner = 1;

// The authorization of one caller: its rights, and the account that its leases and limits belong to.
struct Standing {
  // Never null. A certificate without a user has the rights of the anonymous role; a stale login or token has none.
  RightsPtr rights;
  bool known = true;   // false: the user or token does not exist, has expired, or has a new password
  uint32_t owner = 0;  // identifies the user or token by the revision of its creation; 0: no limits apply
  bool has_backup_role = false;
  bool has_compact_role = false;

  bool may_back_up() const { return has_backup_role || rights->is_root(); }
  bool may_compact() const { return has_compact_role || rights->is_root(); }
};

// Compiles rights at their first use. Not thread-safe, also through const references.
class Judge {
 public:
  Judge() = default;
  explicit Judge(TablesPtr tables) : tables_(std::move(tables)) {}

  const Tables& tables() const { return *tables_; }
  const TablesPtr& shared_tables() const { return tables_; }
  bool enabled() const { return tables_->settings.enabled; }
  // During a trial, access control is off, but callers are identified and the members report what they would deny.
  bool on_trial() const { return tables_->settings.trial; }
  bool identifies_callers() const { return enabled() || on_trial(); }

  // While access control is off, everybody has the rights of root.
  Standing standing(std::string_view subject, WallTime now) const;
  // The rights that the subject has while access control is on.
  Standing standing_if_enabled(std::string_view subject, WallTime now) const;
  // True if access control is on, and the subject's user was deleted, its grant was renewed, or its certificate has
  // ended. False after an ordinary change of the password, with which a client may continue its session.
  bool is_revoked(std::string_view subject) const;
  // Null if no token has this secret. The token may have expired.
  const Token* token_with_secret(std::string_view secret) const;

 private:
  struct Cached {
    Standing standing;
    int64_t expires_at_ms = 0;  // of a token; 0: never
  };

  // Resolves a subject that is not in `by_subject_`.
  Cached look_up(std::string_view subject) const;
  Cached anonymous() const;
  Standing standing_of(const User& user) const;
  // Compiles the grants and rules of `roles` and `links`, unless `by_sources_` has the result.
  RightsPtr rights_of(std::span<const std::string> roles, const Links& links) const;

  TablesPtr tables_ = std::make_shared<const Tables>();
  RightsPtr root_ = std::make_shared<const Rights>(Rights::root());
  RightsPtr none_ = std::make_shared<const Rights>(Rights::compile({}, {}, false));
  mutable absl::flat_hash_map<std::string, Cached> by_subject_;
  mutable absl::flat_hash_map<std::string, RightsPtr> by_sources_;  // subjects with equal roles and links share rights
  mutable size_t cached_intervals_ = 0;                             // the size of the rights in `by_sources_`
  mutable absl::flat_hash_map<std::string_view, const Token*> by_secret_;  // empty until the first look-up
  mutable bool has_hashed_secrets_ = false;                                // in `by_secret_`
};

}  // namespace witan::auth
