// The format of a JKS file. Numbers are big-endian. text16 and bytes32 are bytes after their length, a u16 or u32.
//
//   file:          u32 0xfeedfeed | u32 version (1 or 2) | u32 count | entry * count | checksum (20 bytes)
//   entry:         u32 kind | text16 alias | u64 date | content
//     kind 1:      bytes32 encrypted private key | u32 count | certificate * count, the key's own first
//     kind 2:      certificate
//   certificate:   text16 type (only in version 2) | bytes32 DER
//   checksum:      SHA-1(password | "Mighty Aphrodite" | all bytes before the checksum)
//
// The phrase is a constant of the format. Only private keys are encrypted, so certificates need no password.
#include "foundation/os/java_key_store.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include "foundation/base/coding.h"
#include "foundation/base/digest.h"
#include "foundation/base/openssl_pointer.h"

namespace witan::os {

namespace {

constexpr size_t kJksDigestBytes = 20;  // SHA-1
constexpr uint32_t kJksKeyEntry = 1;
constexpr uint32_t kJksCertificateEntry = 2;

std::string jks_digest(const std::string& bytes) {
  const auto digest = sha1(bytes);
  return {digest.begin(), digest.end()};
}

// Converts a password from UTF-8 to big-endian UTF-16, the form that all digests of JKS use.
std::string jks_password(const std::string& password) {
  int size = 0;
  unsigned char* const bytes = OPENSSL_utf82uni(password.c_str(), -1, nullptr, &size);
  std::string out(bytes, bytes + std::max(size - 2, 0));  // without the final NUL
  OPENSSL_free(bytes);
  return out;
}

// Decrypts a private key. Returns an empty string if the password is wrong or the entry is damaged. `entry` is an
// EncryptedPrivateKeyInfo of PKCS#8, which OpenSSL parses as X509_SIG. Its data uses a stream cipher of JKS:
//
//   salt (20 bytes) | key XOR keystream | SHA-1(password | key)
//
// Each block of the keystream is SHA-1(password | previous block), and the salt precedes the first block.
std::string decrypt_jks_key(std::string_view entry, const std::string& password) {
  const auto* der = reinterpret_cast<const unsigned char*>(entry.data());
  const OpenSslPointer<X509_SIG, X509_SIG_free> envelope(d2i_X509_SIG(nullptr, &der, static_cast<long>(entry.size())));
  ERR_clear_error();  // a later call of OpenSSL on this thread must not find the error of this parse
  if (envelope == nullptr) return {};
  const ASN1_OCTET_STRING* content = nullptr;
  X509_SIG_get0(envelope.get(), nullptr, &content);
  const std::string_view bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(content)),
                               ASN1_STRING_length(content));
  if (bytes.size() < 2 * kJksDigestBytes) return {};
  std::string keystream(bytes.substr(0, kJksDigestBytes));
  std::string key(bytes.substr(kJksDigestBytes, bytes.size() - 2 * kJksDigestBytes));
  for (size_t i = 0; i < key.size(); ++i) {
    if (i % kJksDigestBytes == 0) keystream = jks_digest(keystream.insert(0, password));
    key[i] = static_cast<char>(key[i] ^ keystream[i % kJksDigestBytes]);
  }
  return bytes.ends_with(jks_digest(password + key)) ? key : "";
}

// After a read beyond the end, ByteReader returns no bytes, so numbers are 0. The kind 0 and an empty certificate are
// errors, so a false count cannot keep a loop running.
class JksReader {
 public:
  JksReader(std::string_view bytes, const std::string& password)
      : bytes_(bytes), in_(bytes), password_(jks_password(password)) {}

  Result<JavaKeyStore> read() {
    in_.bytes(4);  // the magic number
    version_ = number(4);
    if (version_ != 1 && version_ != 2) return damaged();
    for (uint32_t left = number(4); left > 0; --left) TRY(read_entry());
    const std::string content(bytes_.substr(0, bytes_.size() - in_.rest().size()));
    const std::string_view checksum = in_.bytes(kJksDigestBytes);
    if (!in_.ok()) return damaged();
    if (!password_.empty() && checksum != jks_digest(password_ + "Mighty Aphrodite" + content)) {
      return fail(Code::Invalid, "the password is wrong, or the JKS file is damaged");
    }
    return std::move(store_);
  }

 private:
  static Error damaged() { return {Code::Invalid, "the JKS file is damaged or cut off"}; }

  // Reads `size` bytes, the highest first.
  uint32_t number(size_t size) {
    uint32_t value = 0;
    for (const char byte : in_.bytes(size)) value = value << 8 | static_cast<unsigned char>(byte);
    return value;
  }

  Result<std::string> read_certificate() {
    if (version_ == 2) in_.bytes(number(2));  // the type, "X.509"
    const std::string_view certificate = in_.bytes(number(4));
    if (certificate.empty()) return damaged();
    return std::string(certificate);
  }

  Result<> read_entry() {
    const uint32_t kind = number(4);
    in_.bytes(number(2));  // the alias
    in_.bytes(8);          // the date
    if (kind == kJksCertificateEntry) {
      store_.trusted.push_back(TRY(read_certificate()));
      return {};
    }
    if (kind != kJksKeyEntry) return damaged();
    const std::string_view protected_key = in_.bytes(number(4));
    std::vector<std::string> chain;
    for (uint32_t left = number(4); left > 0; --left) chain.push_back(TRY(read_certificate()));
    if (chain.empty()) return damaged();
    store_.trusted.push_back(chain.front());
    // Each key may have its own password, so a key that cannot be decrypted is no error.
    if (!store_.key.empty()) return {};
    store_.key = decrypt_jks_key(protected_key, password_);
    if (!store_.key.empty()) store_.chain = std::move(chain);
    return {};
  }

  const std::string_view bytes_;
  ByteReader in_;
  const std::string password_;
  uint32_t version_ = 0;
  JavaKeyStore store_;
};

}  // namespace

bool is_java_key_store(std::string_view bytes) { return bytes.starts_with("\xfe\xed\xfe\xed"); }

Result<JavaKeyStore> parse_java_key_store(std::string_view bytes, const std::string& password) {
  return JksReader(bytes, password).read();
}

}  // namespace witan::os
