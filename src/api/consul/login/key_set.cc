#include "api/consul/login/key_set.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "core/auth/public_keys.h"

namespace witan::api::consul {

namespace {

std::string pem_of_jwk(const wire::Json& key) {
  const auto number = [&](std::string_view name) {
    std::string bytes;
    return absl::WebSafeBase64Unescape(key[name].text(), &bytes) ? bytes : "";
  };
  if (key["kty"].text() == "RSA") return auth::rsa_public_key(number("n"), number("e"));
  return auth::curve_public_key(key["crv"].text(), number("x"), number("y"));
}

Error too_many_keys() { return {Code::Invalid, fmt::format("there are more than {} keys", KeySet::kMaxKeys)}; }

}  // namespace

Result<KeySet> KeySet::of_pem(const wire::Texts& keys) {
  if (keys.size() > kMaxKeys) return too_many_keys();
  KeySet set;
  for (const std::string& pem : keys) {
    const bool is_usable = set.add("", pem);
    if (!is_usable) {
      return fail(Code::Invalid,
                  "JWTValidationPubKeys: expected PEM with ECDSA, Ed25519, or RSA of at least 2048 bits");
    }
  }
  return set;
}

Result<KeySet> KeySet::of_jwks(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json keys = document.root()["keys"];
  if (!keys.is_list()) return fail(Code::Invalid, "the answer is no JSON Web Key Set");
  if (keys.items().size() > kMaxKeys) return too_many_keys();
  KeySet set;
  for (const wire::Json key : keys.items()) {
    if (key["use"].text() != "enc") set.add(key["kid"].text(), pem_of_jwk(key));
  }
  return set;
}

bool KeySet::add(std::string id, std::string pem) {
  Key key{.id = std::move(id), .pem = std::move(pem)};
  for (const std::string& algorithm : auth::algorithms_of_key(key.pem)) key.signers[algorithm] = nullptr;
  if (key.signers.empty()) return false;
  keys_.push_back(std::move(key));
  return true;
}

void KeySet::keep_algorithms(const wire::Texts& algorithms) {
  for (Key& key : keys_) {
    std::erase_if(key.signers, [&](const auto& signer) { return std::ranges::count(algorithms, signer.first) == 0; });
  }
}

bool KeySet::verifies(const Jwt& jwt) {
  for (Key& key : keys_) {
    const bool is_named = key.id.empty() || jwt.key_id.empty() || key.id == jwt.key_id;
    if (!is_named || !key.signers.contains(jwt.algorithm)) continue;
    std::shared_ptr<const auth::Signer>& signer = key.signers[jwt.algorithm];
    if (signer == nullptr) signer = auth::Signer::make(jwt.algorithm, {.public_key = key.pem}).value_or(nullptr);
    if (signer != nullptr && signer->verifies(jwt.signed_part, jwt.signature)) return true;
  }
  return false;
}

}  // namespace witan::api::consul
