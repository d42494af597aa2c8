// AccessConfig: the settings for logins, limits and the audit log, and their parsers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/auth/password.h"
#include "core/serving/access/user_limits.h"
#include "foundation/base/time.h"
#include "program/settings/values.h"

namespace witan::config {

struct JwtConfig {
  std::string algorithm;
  std::string private_key_file;  // either may be empty
  std::string public_key_file;
  Duration ttl = seconds(300);
};

struct AccessConfig {
  std::optional<JwtConfig> jwt;  // none: simple tokens
  Duration token_ttl = seconds(300);
  unsigned hash_cost = auth::kDefaultCost;
  api::UserLimits::Limits limits;
  std::string audit_file;          // empty: no audit log
  std::string root_password_file;  // empty: the password stays
};

// The value of etcd's --auth-token: "simple", or "jwt" and options.
Parsed<void> set_auth_token(AccessConfig& config, std::string_view text);
Parsed<void> set_default_policy(std::optional<bool>& default_allow, std::string_view text);
// For paths and secrets.
Parsed<void> set_filled_text(std::string& into, std::string_view text);
// Stores the contents of the file `path`, which other users must not be able to read.
Parsed<void> set_secret_from_file(std::string& into, std::string_view path);
Parsed<void> set_user_limit(uint32_t& into, std::string_view text);

}  // namespace witan::config
