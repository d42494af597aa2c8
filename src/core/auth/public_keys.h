// The public keys of those who sign JWTs.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace witan::auth {

// Numbers are bytes, the highest first. Each function returns PEM, or an empty text for an invalid key.
std::string rsa_public_key(std::string_view modulus, std::string_view exponent);
// `curve` is P-256, P-384, P-521, or Ed25519, which has no `y`.
std::string curve_public_key(const std::string& curve, std::string_view x, std::string_view y);

// The algorithms of Signer that can verify with a public key or a certificate in PEM. There is none for another text,
// and for RSA below 2048 bits.
std::vector<std::string> algorithms_of_key(std::string_view pem);

}  // namespace witan::auth
