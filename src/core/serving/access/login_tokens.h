// LoginTokens: the tokens that users get for their passwords. A token is signed and not stored, so every member accepts
// it, also after a restart. A new password ends all earlier tokens of its user. A restored copy of the cluster has the
// same keys, so a token is also bound to the id of its cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "core/auth/tables.h"
#include "core/serving/access/options.h"
#include "foundation/base/time.h"

namespace witan::api {

// The console's "Log out" ends the user's logins to the console, and leaves those of programs.
enum class LoginKind : uint8_t { Program, Console };

// Belongs to one loop. A simple token stays valid while it is used at least once in each TTL (see TokenUses); a JWT
// ends at its time.
class LoginTokens {
 public:
  static constexpr size_t kMaxTokenBytes = 4096;

  // `options` must outlive this object.
  LoginTokens(const AccessOptions& options, uint64_t cluster_id) : options_(options), cluster_id_(cluster_id) {}

  // Nullopt if the user does not exist, or if the member has only the public key for JWTs. `credentials` is the
  // revision of the password that the user has proven, so that a login with a previous password ends with that
  // password.
  std::optional<std::string> issue(const auth::Tables& tables, std::string_view user, WallTime now,
                                   LoginKind kind = LoginKind::Program, uint32_t credentials = 0) const;
  // Returns the subject; nullopt if the token is malformed, forged, expired, older than the password, or from another
  // cluster.
  std::optional<std::string> verify(const auth::Tables& tables, std::string_view token, WallTime now);
  // The same, but also for an expired token, which stays expired.
  std::optional<std::string> verify_signature(const auth::Tables& tables, std::string_view token) const;
  // The revision of the tables that the token states, which proves nothing; nullopt if `token` is no login token.
  std::optional<uint64_t> stated_revision(std::string_view token) const;

 private:
  struct Claims {
    std::string user;
    uint64_t revision = 0;  // of the tables at the login
    int64_t expires_at_ms = 0;
    std::string origin;  // see origin_of(); empty in the tokens of earlier releases and of other issuers of JWTs
    bool is_of_console = false;

    bool is_logged_out(const auth::User& record) const { return is_of_console && revision < record.logged_out; }
  };
  // A token that was valid once.
  struct Verified {
    Claims claims;
    uint32_t credentials = 0;  // the revision of the password of the login
    uint64_t id = 0;           // for TokenUses
    int64_t noted_second = 0;  // of the last use that TokenUses has from this object
  };

  // Reads the claims without a look at the signature.
  static std::optional<Claims> claims_of(std::string_view token);
  // Identifies the cluster and the hash of a password, and reveals neither.
  std::string origin_of(const std::string& password) const;
  // The revision of the password with which the token was issued; nullopt if the user no longer accepts that password.
  std::optional<uint32_t> password_behind(const Claims& claims, const auth::User& user) const;
  // Checks everything except the age.
  std::optional<Verified> read(const auth::Tables& tables, std::string_view token) const;
  // Records a use of the token. Returns false if the token has expired.
  bool use(Verified& token, WallTime now) const;

  const AccessOptions& options_;
  const uint64_t cluster_id_;
  absl::flat_hash_map<std::string, Verified> verified_;  // by token; saves the check of the signature
  size_t prune_at_ = 0;
};

}  // namespace witan::api
