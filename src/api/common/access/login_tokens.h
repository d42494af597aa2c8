// LoginTokens: the tokens that users get for their passwords. A token is signed and not stored, so every member accepts
// it, also after a restart. A new password ends all earlier tokens of its user.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/container/flat_hash_map.h>

#include "api/common/access/options.h"
#include "auth/tables.h"
#include "base/time.h"

namespace witan::api {

// Belongs to one loop. A simple token stays valid on that loop while it is used at least once in each TTL; a JWT ends
// at its time.
class LoginTokens {
 public:
  static constexpr size_t kMaxTokenBytes = 4096;

  // `options` must outlive this object.
  explicit LoginTokens(const AccessOptions& options) : options_(options) {}

  // Nullopt if the member has only the public key for JWTs.
  std::optional<std::string> issue(const auth::Tables& tables, std::string_view user, WallTime now) const;
  // Returns the subject; nullopt if the token is malformed, forged, expired, or older than the password.
  std::optional<std::string> verify(const auth::Tables& tables, std::string_view token, WallTime now);
  // The same, but also for an expired token, which stays expired.
  std::optional<std::string> verify_signature(const auth::Tables& tables, std::string_view token) const;

 private:
  struct Claims {
    std::string user;
    uint64_t revision = 0;  // of the tables at the login
    int64_t expires_at_ms = 0;
  };

  // Nullopt if the user was deleted or has a new password.
  static std::optional<std::string> subject_of(const auth::Tables& tables, const Claims& claims);
  std::optional<Claims> read(const auth::Tables& tables, std::string_view token) const;

  const AccessOptions& options_;
  absl::flat_hash_map<std::string, Claims> verified_;  // by token; saves the check of the signature
  size_t prune_at_ = 0;
};

}  // namespace witan::api
