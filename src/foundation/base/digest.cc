#include "foundation/base/digest.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include "foundation/base/check.h"

namespace witan {

// SHA-1 and SHA-256 avoid the EVP functions, whose first call loads OpenSSL's providers. Those add 2.5 MiB to the
// memory of a client agent, and a host's configuration can make them fail.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

std::array<unsigned char, 20> sha1(std::string_view bytes) {
  std::array<unsigned char, 20> out{};
  SHA_CTX context;
  CHECK(SHA1_Init(&context) == 1 && SHA1_Update(&context, bytes.data(), bytes.size()) == 1 &&
        SHA1_Final(out.data(), &context) == 1);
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
  Context() { CHECK(SHA256_Init(&state) == 1); }
  SHA256_CTX state{};
};

Sha256::Sha256() : context_(std::make_unique<Context>()) {}
Sha256::~Sha256() = default;
Sha256::Sha256(Sha256&&) noexcept = default;
Sha256& Sha256::operator=(Sha256&&) noexcept = default;

void Sha256::update(std::string_view bytes) { CHECK(SHA256_Update(&context_->state, bytes.data(), bytes.size()) == 1); }

std::array<unsigned char, 32> Sha256::finish() {
  std::array<unsigned char, 32> out{};
  CHECK(SHA256_Final(out.data(), &context_->state) == 1);
  return out;
}

#pragma GCC diagnostic pop

}  // namespace witan
