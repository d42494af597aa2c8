// KeySet: the public keys that an auth method trusts.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>
#include "api/consul/login/jwt.h"
#include "core/auth/signing.h"

namespace witan::api::consul {

class KeySet {
 public:
  // A forged token costs one verification for each key that it may name.
  static constexpr size_t kMaxKeys = 64;

  // Error: Invalid, also for a weak key.
  static Result<KeySet> of_pem(const wire::Texts& keys);
  // Reads a JSON Web Key Set (RFC 7517), and omits the keys that cannot verify. Error: Invalid.
  static Result<KeySet> of_jwks(std::string_view json);

  void keep_algorithms(const wire::Texts& algorithms);
  bool verifies(const Jwt& jwt);

 private:
  struct Key {
    std::string id;  // empty: the key is tried for each token
    std::string pem;
    // By the algorithms that fit the key. Null before the first use, because reading PEM is slow.
    std::map<std::string, std::shared_ptr<const auth::Signer>> signers;
  };

  // Returns false, and adds nothing, if no algorithm fits the key.
  bool add(std::string id, std::string pem);

  std::vector<Key> keys_;
};

}  // namespace witan::api::consul
