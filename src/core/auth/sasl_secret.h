// The form of a password that a server needs for the SASL mechanism DIGEST-MD5 (RFC 2831 3.9).
#pragma once

#include <string>
#include <string_view>

namespace witan::auth {

// All of ZooKeeper's clients use this realm.
inline constexpr std::string_view kSaslRealm = "zk-sasl-md5";

// The texts are UTF-8.
struct SaslLogin {
  std::string_view user;
  std::string_view password;
  std::string_view realm = kSaslRealm;
};

// Returns 16 bytes, or none if this machine's OpenSSL refuses MD5. The hash is fast and has no salt, so only the secret
// of a random password may be stored.
std::string sasl_secret_of(const SaslLogin& login);

}  // namespace witan::auth
