// Encryption of stored secrets with AES-256-GCM, computed by OpenSSL. A key has 32 bytes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace witan::auth {

// Returns the nonce, the tag and the encrypted bytes. The nonce is a keyed digest of `plain`, so that equal inputs give
// equal results, and different inputs share no nonce.
std::string encrypt(std::string_view key, std::string_view plain);
// Returns nullopt for another key or changed bytes.
std::optional<std::string> decrypt(std::string_view key, std::string_view encrypted);

}  // namespace witan::auth
