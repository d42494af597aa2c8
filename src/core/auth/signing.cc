#include "core/auth/signing.h"

#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>

#include "foundation/base/check.h"
#include "foundation/base/openssl_pointer.h"

namespace witan::auth {
namespace {

using SigningKey = OpenSslPointer<EVP_PKEY, EVP_PKEY_free>;

const unsigned char* bytes_of(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }
unsigned char* room_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::string hmac_of(const EVP_MD* hash, std::string_view key, std::string_view message) {
  std::string out(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  // OpenSSL takes a null key for the previous one.
  const char* const secret = key.empty() ? "" : key.data();
  CHECK(HMAC(hash, secret, static_cast<int>(key.size()), bytes_of(message), message.size(), room_of(out), &size) !=
        nullptr);
  out.resize(size);
  return out;
}

int refuse_pass_phrase(char* /*out*/, int /*size*/, int /*writing*/, void* /*user*/) { return -1; }

// A public key may also be given as a certificate.
SigningKey read_key(std::string_view pem, bool is_private) {
  const auto open = [&] {
    return OpenSslPointer<BIO, BIO_free_all>(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  };
  const auto read = is_private ? PEM_read_bio_PrivateKey : PEM_read_bio_PUBKEY;
  SigningKey key(read(open().get(), nullptr, refuse_pass_phrase, nullptr));
  if (key == nullptr && !is_private) {
    const OpenSslPointer<X509, X509_free> certificate(
        PEM_read_bio_X509(open().get(), nullptr, refuse_pass_phrase, nullptr));
    if (certificate != nullptr) key.reset(X509_get_pubkey(certificate.get()));
  }
  ERR_clear_error();
  return key;
}

// JWS writes the two numbers of ECDSA one after the other, each with `size` bytes. OpenSSL uses DER.
std::string numbers_of_der(std::string_view der, int size) {
  const unsigned char* at = bytes_of(der);
  const OpenSslPointer<ECDSA_SIG, ECDSA_SIG_free> numbers(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())));
  std::string out(2 * static_cast<size_t>(size), '\0');
  CHECK(numbers != nullptr && BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), room_of(out), size) == size &&
        BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), room_of(out) + size, size) == size);
  return out;
}

std::string der_of_numbers(std::string_view both, int size) {
  if (both.size() != 2 * static_cast<size_t>(size)) return {};
  const OpenSslPointer<ECDSA_SIG, ECDSA_SIG_free> numbers(ECDSA_SIG_new());
  CHECK(ECDSA_SIG_set0(numbers.get(), BN_bin2bn(bytes_of(both), size, nullptr),
                       BN_bin2bn(bytes_of(both) + size, size, nullptr)) == 1);
  std::string der(static_cast<size_t>(i2d_ECDSA_SIG(numbers.get(), nullptr)), '\0');
  unsigned char* at = room_of(der);
  i2d_ECDSA_SIG(numbers.get(), &at);
  return der;
}

class OpenSslSigner final : public Signer {
 public:
  Result<> set_up(std::string_view algorithm, const Keys& keys) {
    algorithm_ = algorithm;
    const std::string_view bits = algorithm.substr(std::min<size_t>(2, algorithm.size()));
    if (bits == "256" || bits == "384" || bits == "512")
      hash_ = EVP_get_digestbyname(fmt::format("SHA{}", bits).c_str());
    if (algorithm != "EdDSA" && (hash_ == nullptr || !(is("HS") || is("RS") || is("PS") || is("ES")))) {
      return fail(Code::Invalid, "the sign-method must be HS, RS, PS or ES with 256, 384 or 512, or EdDSA");
    }
    if (!is("HS")) return load(keys, bits == "512" ? "521" : bits);
    secret_ = keys.private_key;
    if (secret_.empty()) return fail(Code::Invalid, "this sign-method needs a secret in priv-key");
    return {};
  }

  const std::string& algorithm() const override { return algorithm_; }

  std::optional<std::string> sign(std::string_view message) const override {
    if (is("HS")) return hmac_of(hash_, secret_, message);
    if (private_ == nullptr) return std::nullopt;
    const auto context = begin(EVP_DigestSignInit, private_.get());
    std::string signature(static_cast<size_t>(EVP_PKEY_get_size(private_.get())), '\0');
    size_t size = signature.size();
    if (!context || EVP_DigestSign(context.get(), room_of(signature), &size, bytes_of(message), message.size()) != 1) {
      ERR_clear_error();
      return std::nullopt;
    }
    signature.resize(size);
    return is("ES") ? numbers_of_der(signature, number_bytes()) : signature;
  }

  bool verifies(std::string_view message, std::string_view signature) const override {
    if (is("HS")) return same_secret(hmac_of(hash_, secret_, message), signature);
    const std::string given = is("ES") ? der_of_numbers(signature, number_bytes()) : std::string(signature);
    const auto context = begin(EVP_DigestVerifyInit, verifying_key());
    const bool valid = context && EVP_DigestVerify(context.get(), bytes_of(given), given.size(), bytes_of(message),
                                                   message.size()) == 1;
    ERR_clear_error();
    return valid;
  }

 private:
  bool is(std::string_view family) const { return algorithm_.starts_with(family); }
  EVP_PKEY* verifying_key() const { return public_ != nullptr ? public_.get() : private_.get(); }
  int number_bytes() const { return (EVP_PKEY_get_bits(verifying_key()) + 7) / 8; }

  Result<> load(const Keys& keys, std::string_view curve_bits) {
    if (!keys.private_key.empty()) private_ = read_key(keys.private_key, true);
    if (!keys.public_key.empty()) public_ = read_key(keys.public_key, false);
    if (keys.private_key.empty() != (private_ == nullptr)) {
      return fail(Code::Invalid, "priv-key is no private key in PEM without a pass phrase");
    }
    if (keys.public_key.empty() != (public_ == nullptr)) return fail(Code::Invalid, "pub-key is no public key in PEM");
    if (verifying_key() == nullptr) return fail(Code::Invalid, "priv-key or pub-key is needed");
    if (private_ != nullptr && public_ != nullptr && EVP_PKEY_eq(private_.get(), public_.get()) != 1) {
      return fail(Code::Invalid, "pub-key does not belong to priv-key");
    }
    const char* const type = is("ES") ? "EC" : is("Ed") ? "ED25519" : "RSA";
    if (EVP_PKEY_is_a(verifying_key(), type) != 1 ||
        (is("ES") && std::to_string(EVP_PKEY_get_bits(verifying_key())) != curve_bits)) {
      return fail(Code::Invalid, fmt::format("the key is not of the type and size that {} needs", algorithm_));
    }
    return {};
  }

  // Null if OpenSSL refuses the key.
  OpenSslPointer<EVP_MD_CTX, EVP_MD_CTX_free> begin(decltype(EVP_DigestSignInit)* init, EVP_PKEY* key) const {
    OpenSslPointer<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
    EVP_PKEY_CTX* options = nullptr;
    if (init(context.get(), &options, hash_, nullptr, key) != 1) return nullptr;
    if (!is("PS")) return context;
    const int salt = init == EVP_DigestSignInit ? RSA_PSS_SALTLEN_DIGEST : RSA_PSS_SALTLEN_AUTO;
    const bool set = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                     EVP_PKEY_CTX_set_rsa_pss_saltlen(options, salt) == 1;
    return set ? std::move(context) : nullptr;
  }

  std::string algorithm_;
  const EVP_MD* hash_ = nullptr;  // null for EdDSA
  std::string secret_;
  SigningKey private_;
  SigningKey public_;
};

}  // namespace

std::string random_secret(size_t bytes) {
  std::string out(bytes, '\0');
  CHECK(RAND_bytes(room_of(out), static_cast<int>(bytes)) == 1, "the system has no random numbers");
  return out;
}

std::string keyed_digest(std::string_view key, std::string_view message) { return hmac_of(EVP_sha256(), key, message); }

bool same_secret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

Result<std::shared_ptr<const Signer>> Signer::make(std::string_view algorithm, const Keys& keys) {
  auto signer = std::make_shared<OpenSslSigner>();
  TRY(signer->set_up(algorithm, keys));
  return std::shared_ptr<const Signer>(std::move(signer));
}

}  // namespace witan::auth
