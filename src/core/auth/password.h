// Hashes of passwords: bcrypt, as in etcd, computed by libcrypt. Hashing takes tens of milliseconds, so no loop that
// serves clients may call hash_password() or is_password().
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::auth {

inline constexpr size_t kSaltBytes = 16;
// The base 2 logarithm of the rounds. The highest cost takes about two seconds.
inline constexpr unsigned kMinCost = 4;
inline constexpr unsigned kDefaultCost = 10;
inline constexpr unsigned kMaxCost = 15;

// The bytes that bcrypt reads. Only these count at a login, because etcd has stored hashes of longer passwords.
inline std::string_view hashed_part(std::string_view password) { return password.substr(0, 72); }
// Error: Invalid, because bcrypt would ignore the bytes after a NUL or after the first 72.
Result<> check_password(std::string_view password);
// Requires that check_password() accepts the password, kSaltBytes random bytes, and a cost within the limits.
std::string hash_password(std::string_view password, std::string_view salt, unsigned cost);
// True for a bcrypt hash whose cost is within the limits.
bool is_password_hash(std::string_view hash);
bool is_password(std::string_view password, std::string_view hash);

}  // namespace witan::auth
