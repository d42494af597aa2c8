#include "foundation/base/digest.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include "foundation/base/check.h"

namespace witan {

// The first call of an EVP function loads OpenSSL's providers, which adds 2.5 MiB to the memory of a client agent.
std::array<unsigned char, 20> sha1(std::string_view bytes) {
  std::array<unsigned char, 20> out{};
  SHA_CTX context;
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  CHECK(SHA1_Init(&context) == 1 && SHA1_Update(&context, bytes.data(), bytes.size()) == 1 &&
        SHA1_Final(out.data(), &context) == 1);
#pragma GCC diagnostic pop
  return out;
}

std::optional<Md5> md5(std::string_view bytes) {
  Md5 out{};
  unsigned int size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), out.data(), &size, EVP_md5(), nullptr) != 1) return std::nullopt;
  CHECK(size == out.size());
  return out;
}

struct Sha256::Context {
  EVP_MD_CTX* evp = EVP_MD_CTX_new();
  Context() { CHECK(evp != nullptr && EVP_DigestInit_ex(evp, EVP_sha256(), nullptr) == 1); }
  ~Context() { EVP_MD_CTX_free(evp); }
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;
};

Sha256::Sha256() : context_(std::make_unique<Context>()) {}
Sha256::~Sha256() = default;
Sha256::Sha256(Sha256&&) noexcept = default;
Sha256& Sha256::operator=(Sha256&&) noexcept = default;

void Sha256::update(std::string_view bytes) { CHECK(EVP_DigestUpdate(context_->evp, bytes.data(), bytes.size()) == 1); }

std::array<unsigned char, 32> Sha256::finish() {
  std::array<unsigned char, 32> out{};
  unsigned int size = 0;
  CHECK(EVP_DigestFinal_ex(context_->evp, out.data(), &size) == 1 && size == out.size());
  return out;
}

}  // namespace witan
