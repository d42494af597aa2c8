// Reads a JSON Web Token (RFC 7519), and checks its claims as Consul does.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/wire/json.h"

namespace witan::api::consul {

inline constexpr size_t kMaxJwtBytes = 32 << 10;

// Nothing in it is verified.
struct Jwt {
  std::string algorithm;
  std::string key_id;  // may be empty
  std::string signed_part;
  std::string signature;
  std::string claims;  // a JSON object
};

// Error: Refused, with the cause.
Result<Jwt> parse_jwt(std::string_view text);

struct ClaimRules {
  std::string issuer;     // empty: any
  wire::Texts audiences;  // the token must have one of them
  // With the rules of OpenID Connect, a token needs `exp`, and may have an audience although `audiences` is empty.
  bool is_openid = false;
  Duration clock_skew = seconds(60);
  Duration assumed_lifetime = seconds(150);  // of a token without `exp`
  Duration assumed_age = seconds(150);       // at its end, of a token with only `exp`
};

// Error: Refused, with the cause.
Result<> check_claims(const Jwt& jwt, const ClaimRules& rules, WallTime now);

// Finds a claim by its exact name, or by a JSON pointer such as "/groups/0". Nullopt also for null.
std::optional<wire::Json> find_claim(const wire::Json& claims, std::string_view name);

}  // namespace witan::api::consul
