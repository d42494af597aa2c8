#include "core/auth/cipher.h"

#include <memory>

#include <openssl/err.h>
#include <openssl/evp.h>

#include "core/auth/signing.h"
#include "foundation/base/check.h"

namespace witan::auth {
namespace {

using Cipher = std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)>;

constexpr size_t kCipherKeyBytes = 32;
constexpr int kNonceBytes = 12;
constexpr int kTagBytes = 16;

const unsigned char* cipher_input(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }

Cipher begin_cipher(std::string_view key, std::string_view nonce, bool encrypts) {
  Cipher cipher(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  CHECK(key.size() == kCipherKeyBytes);
  CHECK(EVP_CipherInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr, cipher_input(key), cipher_input(nonce), encrypts) ==
        1);
  return cipher;
}

// Nullopt if the tag of encrypted bytes is wrong.
std::optional<std::string> run_cipher(const Cipher& cipher, std::string_view in) {
  std::string out(in.size(), '\0');
  auto* const room = reinterpret_cast<unsigned char*>(out.data());
  int size = 0;
  CHECK(EVP_CipherUpdate(cipher.get(), room, &size, cipher_input(in), static_cast<int>(in.size())) == 1);
  const bool valid = EVP_CipherFinal_ex(cipher.get(), room + size, &size) == 1;
  ERR_clear_error();
  return valid ? std::optional(out) : std::nullopt;
}

}  // namespace

std::string encrypt(std::string_view key, std::string_view plain) {
  const std::string nonce = keyed_digest(keyed_digest(key, "witan nonce"), plain).substr(0, kNonceBytes);
  const Cipher cipher = begin_cipher(key, nonce, true);
  const std::optional<std::string> body = run_cipher(cipher, plain);
  std::string tag(kTagBytes, '\0');
  CHECK(body && EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()) == 1);
  return nonce + tag + *body;
}

std::optional<std::string> decrypt(std::string_view key, std::string_view encrypted) {
  if (encrypted.size() < kNonceBytes + kTagBytes) return std::nullopt;
  const Cipher cipher = begin_cipher(key, encrypted.substr(0, kNonceBytes), false);
  std::string tag(encrypted.substr(kNonceBytes, kTagBytes));
  CHECK(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1);
  return run_cipher(cipher, encrypted.substr(kNonceBytes + kTagBytes));
}

}  // namespace witan::auth
