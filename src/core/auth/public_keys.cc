#include "core/auth/public_keys.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/param_build.h>
#include <algorithm>
#include <cstddef>
#include "foundation/base/x509.h"

namespace witan::auth {

namespace {

using KeyParts = OpenSslPointer<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free>;
constexpr int kLeastRsaBits = 2048;
constexpr size_t kMaxModulusBytes = 1024;  // these two bound the time of a verification
constexpr size_t kMaxExponentBytes = 4;

OpenSslPointer<BIGNUM, BN_free> big_number_of(std::string_view bytes) {
  return OpenSslPointer<BIGNUM, BN_free>(
      BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()), nullptr));
}

std::string pem_of_parts(const char* type, const KeyParts& parts) {
  const OpenSslPointer<OSSL_PARAM, OSSL_PARAM_free> list(OSSL_PARAM_BLD_to_param(parts.get()));
  const OpenSslPointer<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* made = nullptr;
  EVP_PKEY_fromdata_init(context.get());
  EVP_PKEY_fromdata(context.get(), &made, EVP_PKEY_PUBLIC_KEY, list.get());
  ERR_clear_error();
  const x509::Key key(made);
  return key == nullptr ? "" : x509::to_pem(PEM_write_bio_PUBKEY, key.get());
}

}  // namespace

std::string rsa_public_key(std::string_view modulus, std::string_view exponent) {
  if (modulus.empty() || modulus.size() > kMaxModulusBytes || exponent.size() > kMaxExponentBytes) return {};
  const auto n = big_number_of(modulus);
  const auto e = big_number_of(exponent);
  if (BN_get_word(e.get()) < 3) return {};  // everybody can sign for the exponent 1
  const KeyParts parts(OSSL_PARAM_BLD_new());
  OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return pem_of_parts("RSA", parts);
}

std::string curve_public_key(const std::string& curve, std::string_view x, std::string_view y) {
  const bool is_edwards = curve == "Ed25519";
  if (x.empty() || (!is_edwards && curve != "P-256" && curve != "P-384" && curve != "P-521")) return {};
  const std::string point = is_edwards ? std::string(x) : fmt::format("\x04{}{}", x, y);  // SEC 1, 2.3.3
  const KeyParts parts(OSSL_PARAM_BLD_new());
  if (!is_edwards) OSSL_PARAM_BLD_push_utf8_string(parts.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
  OSSL_PARAM_BLD_push_octet_string(parts.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  return pem_of_parts(is_edwards ? "ED25519" : "EC", parts);
}

std::vector<std::string> algorithms_of_key(std::string_view pem) {
  x509::Key key(x509::from_pem(pem, PEM_read_bio_PUBKEY));
  const x509::Certificate certificate(x509::from_pem(pem, PEM_read_bio_X509));
  if (key == nullptr && certificate != nullptr) key.reset(X509_get_pubkey(certificate.get()));
  if (key == nullptr) return {};
  const int bits = EVP_PKEY_get_bits(key.get());
  if (EVP_PKEY_is_a(key.get(), "ED25519") == 1) return {"EdDSA"};
  if (EVP_PKEY_is_a(key.get(), "RSA") == 1 && bits >= kLeastRsaBits)
    return {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"};
  if (EVP_PKEY_is_a(key.get(), "EC") != 1 || (bits != 256 && bits != 384 && bits != 521)) return {};
  return {fmt::format("ES{}", std::min(bits, 512))};
}

}  // namespace witan::auth
