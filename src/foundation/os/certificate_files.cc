#include "foundation/os/certificate_files.h"

#include <algorithm>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>

#include <openssl/provider.h>
#include "foundation/base/openssl_pointer.h"
#include "foundation/base/x509.h"
#include "foundation/os/input_file.h"
#include "foundation/os/java_key_store.h"
#include "foundation/os/openssl_places.h"

namespace witan::os {
namespace {

// The certificates and the private key of one file.
struct FileContents {
  std::vector<OpenSslPointer<X509, X509_free>> certificates;
  OpenSslPointer<EVP_PKEY, EVP_PKEY_free> key;
};

// Without this function, OpenSSL would ask for a pass phrase on the terminal.
int copy_pass_phrase(char* out, int size, int, void* password) {
  return static_cast<int>(static_cast<std::string*>(password)->copy(out, static_cast<size_t>(size)));
}

// Returns the reason of OpenSSL's last error, and clears the errors.
std::string take_file_error() {
  const unsigned long error = ERR_peek_last_error();
  ERR_clear_error();
  const char* const reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "none found" : reason;
}

// OpenSSL refuses indentation, blank lines in a block, and a block that begins in the last line of another block.
std::string strict_pem(const std::string& text) {
  std::istringstream lines(text);
  std::string out;
  for (std::string line; std::getline(lines >> std::ws, line);) {
    if (const size_t at = line.find("-----BEGIN "); at != std::string::npos && line.starts_with("-----END ")) {
      line.insert(at, 1, '\n');
    }
    out.append(line).push_back('\n');
  }
  return out;
}

Result<FileContents> parse_pem(const std::string& bytes, std::string password) {
  const std::string text = strict_pem(TRY(normalize_lines(bytes)));
  FileContents out;
  OpenSslPointer<BIO, BIO_free> pem(BIO_new_mem_buf(text.c_str(), -1));
  while (X509* const next = PEM_read_bio_X509_AUX(pem.get(), nullptr, copy_pass_phrase, &password)) {
    out.certificates.emplace_back(next);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    return fail(Code::Invalid, fmt::format("a certificate is damaged ({}): copy the file again", take_file_error()));
  }
  pem.reset(BIO_new_mem_buf(text.c_str(), -1));
  if (text.contains("PRIVATE KEY-----")) {
    out.key.reset(PEM_read_bio_PrivateKey(pem.get(), nullptr, copy_pass_phrase, &password));
  }
  ERR_clear_error();
  return out;
}

// One file may be both stores.
enum class StoreRole : uint8_t { Keys, Trust, TrustOfJava };

// Adds the certificates that keytool has marked as trusted, and those of private keys without their chains.
void add_trusted_by_java(FileContents& out, const PKCS12* store, const std::string& password) {
  const OpenSslPointer<ASN1_OBJECT, ASN1_OBJECT_free> mark(OBJ_txt2obj("2.16.840.1.113894.746875.1.1", 1));
  STACK_OF(PKCS7)* const safes = PKCS12_unpack_authsafes(store);
  for (int i = 0; i < sk_PKCS7_num(safes); ++i) {
    PKCS7* const safe = sk_PKCS7_value(safes, i);
    STACK_OF(PKCS12_SAFEBAG)* const bags =
        PKCS7_type_is_data(safe) ? PKCS12_unpack_p7data(safe) : PKCS12_unpack_p7encdata(safe, password.c_str(), -1);
    for (int j = 0; j < sk_PKCS12_SAFEBAG_num(bags); ++j) {
      const PKCS12_SAFEBAG* const bag = sk_PKCS12_SAFEBAG_value(bags, j);
      const bool is_marked = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0;
      if (!is_marked && PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) == nullptr) continue;
      if (X509* const certificate = PKCS12_SAFEBAG_get1_cert(bag)) out.certificates.emplace_back(certificate);
    }
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
  }
  sk_PKCS7_pop_free(safes, PKCS7_free);
  ERR_clear_error();
}

Result<FileContents> parse_pkcs12(PKCS12* store, const std::string& password, StoreRole role) {
  EVP_PKEY* key = nullptr;
  X509* own = nullptr;
  STACK_OF(X509)* others = nullptr;
  if (PKCS12_parse(store, password.c_str(), &key, &own, &others) != 1) {
    return fail(Code::Invalid,
                take_file_error() + " (the password is wrong, or OpenSSL lacks the cipher of this PKCS#12 file)");
  }
  FileContents out;
  out.key.reset(key);
  if (own != nullptr) out.certificates.emplace_back(own);
  while (X509* const next = sk_X509_shift(others)) out.certificates.emplace_back(next);
  sk_X509_free(others);
  if (role != StoreRole::TrustOfJava) return out;
  FileContents trusted;
  add_trusted_by_java(trusted, store, password);
  // Java cannot use a file of `openssl pkcs12 -nokeys` at all, so that file was made for Witan.
  return trusted.certificates.empty() && out.key == nullptr ? std::move(out) : std::move(trusted);
}

Result<std::string> pem_of_pkcs12(PKCS12* store, const std::string& password, StoreRole role) {
  const FileContents contents = TRY(parse_pkcs12(store, password, role));
  std::string text;
  for (const auto& certificate : contents.certificates) text += x509::to_pem(PEM_write_bio_X509, certificate.get());
  if (contents.key == nullptr) return text;
  return text + x509::to_pem(PEM_write_bio_PrivateKey, contents.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
}

// Java 8 and OpenSSL 1.1 encrypt with RC2. That cipher is loaded into a private instance of OpenSSL, so that nothing
// else can use it. Only text leaves the instance.
Result<FileContents> parse_old_pkcs12(PKCS12* store, const std::string& password, StoreRole role) {
  using Provider = OpenSslPointer<OSSL_PROVIDER, OSSL_PROVIDER_unload>;
  const OpenSslPointer<OSSL_LIB_CTX, OSSL_LIB_CTX_free> instance(OSSL_LIB_CTX_new());
  const Provider usual(OSSL_PROVIDER_load(instance.get(), "default"));
  const Provider legacy(OSSL_PROVIDER_load(instance.get(), "legacy"));
  OSSL_LIB_CTX* const before = OSSL_LIB_CTX_set0_default(instance.get());  // of this thread
  const Result<std::string> text = pem_of_pkcs12(store, password, role);
  OSSL_LIB_CTX_set0_default(before);
  return text ? parse_pem(*text, "") : text.error();
}

Result<> use_system_authorities(SSL_CTX* context) {
  if (SSL_CTX_set_default_verify_dir(context) != 1 || SSL_CTX_set_default_verify_store(context) != 1)
    return fail(Code::Invalid, "cannot use the system's certificates of authorities");
  // A missing or empty file is no error, because the folder or the caller may have the needed authority.
  SSL_CTX_load_verify_file(context, system_authorities_file().c_str());
  ERR_clear_error();
  return {};
}

Result<FileContents> parse_jks(const std::string& bytes, const std::string& password, StoreRole role) {
  const JavaKeyStore store = TRY(parse_java_key_store(bytes, password));
  FileContents out;
  for (const std::string& certificate : role != StoreRole::Keys ? store.trusted : store.chain) {
    const auto* der = reinterpret_cast<const unsigned char*>(certificate.data());
    out.certificates.emplace_back(d2i_X509(nullptr, &der, static_cast<long>(certificate.size())));
    if (out.certificates.back() == nullptr) return fail(Code::Invalid, take_file_error());
  }
  if (role != StoreRole::Keys) return out;
  if (store.key.empty()) return fail(Code::Invalid, "the JKS file has no key with the password of the store");
  const auto* der = reinterpret_cast<const unsigned char*>(store.key.data());
  out.key.reset(d2i_AutoPrivateKey(nullptr, &der, static_cast<long>(store.key.size())));
  return out;
}

Result<FileContents> parse_certificate_file(const std::string& path, const std::string& password,
                                            StoreRole role = StoreRole::Keys) {
  const std::string bytes = TRY(read_whole_file(path));
  if (is_java_key_store(bytes)) return parse_jks(bytes, password, role);
  if (bytes.starts_with("\xce\xce\xce\xce")) {
    return fail(Code::Invalid,
                "JCEKS is not supported: convert the file with keytool -importkeystore -srckeystore FILE "
                "-destkeystore FILE.p12 -deststoretype pkcs12");
  }
  const auto* der = reinterpret_cast<const unsigned char*>(bytes.data());
  const OpenSslPointer<PKCS12, PKCS12_free> store(d2i_PKCS12(nullptr, &der, static_cast<long>(bytes.size())));
  ERR_clear_error();
  if (store == nullptr) return parse_pem(bytes, password);
  // Java reads a file without a MAC, for which OpenSSL accepts no password.
  if (PKCS12_mac_present(store.get()) == 0) PKCS12_set_mac(store.get(), password.c_str(), -1, nullptr, 0, 1, nullptr);
  Result<FileContents> contents = parse_pkcs12(store.get(), password, role);
  return contents ? std::move(contents) : parse_old_pkcs12(store.get(), password, role);
}

std::unexpected<Error> unusable_file(const std::string& path, std::string_view content, std::string_view why) {
  return fail(Code::Invalid, fmt::format("cannot use '{}' as the file with {}: {}", path, content, why));
}

constexpr std::string_view kNoneFound = "none found (expected PEM without a pass phrase, PKCS#12 or JKS)";

Result<> use_authorities(SSL_CTX* context, const CertificateFiles& files, TlsUse use) {
  constexpr std::string_view kContent = "the certificates of authorities";
  const StoreRole role = files.rules == CertificateRules::Java ? StoreRole::TrustOfJava : StoreRole::Trust;
  int added = 0;
  for (const std::string& path : authority_files(files.authorities)) {
    const Result<FileContents> contents = parse_certificate_file(path, files.authorities_password, role);
    if (!contents) return unusable_file(path, kContent, contents.error().message);
    for (const auto& certificate : contents->certificates) {
      added += X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate.get());
      // A client with several certificates chooses by these names.
      if (use == TlsUse::Server) SSL_CTX_add_client_CA(context, certificate.get());
    }
  }
  if (added == 0) return unusable_file(files.authorities, kContent, kNoneFound);
  return {};
}

Result<> use_chain(SSL_CTX* context, const FileContents& contents) {
  if (contents.certificates.empty()) return fail(Code::Invalid, std::string(kNoneFound));
  for (const auto& next : contents.certificates) {
    const bool first = next == contents.certificates.front();
    const long used =
        first ? SSL_CTX_use_certificate(context, next.get()) : SSL_CTX_add1_chain_cert(context, next.get());
    if (used != 1) return fail(Code::Invalid, take_file_error() + " (use RSA with 2048 bits or ECDSA, and SHA-256)");
  }
  return {};
}

Result<> use_private_key(SSL_CTX* context, const FileContents& contents) {
  if (contents.key == nullptr) return fail(Code::Invalid, std::string(kNoneFound));
  if (SSL_CTX_use_PrivateKey(context, contents.key.get()) == 1 && SSL_CTX_check_private_key(context) == 1) return {};
  return fail(Code::Invalid, fmt::format("the key does not belong to the certificate ({})", take_file_error()));
}

Result<> use_own_text(SSL_CTX* context, const std::string& certificate_and_key) {
  const FileContents own = TRY(parse_pem(certificate_and_key, ""));
  TRY(use_chain(context, own));
  return use_private_key(context, own);
}

Result<> use_own_certificate(SSL_CTX* context, const CertificateFiles& files, TlsUse use) {
  const std::string content = use == TlsUse::Client ? "the client's certificate" : "the server's certificate";
  Result<FileContents> contents = parse_certificate_file(files.certificate, files.key_password);
  Result<> used = contents ? use_chain(context, *contents) : contents.error();
  if (!used) return unusable_file(files.certificate, content, used.error().message);
  if (files.key != files.certificate) contents = parse_certificate_file(files.key, files.key_password);
  used = contents ? use_private_key(context, *contents) : contents.error();
  if (!used) return unusable_file(files.key, "the private key of " + content, used.error().message);
  return {};
}

}  // namespace

std::vector<std::string> authority_files(const std::string& path) {
  std::error_code error;
  std::filesystem::directory_iterator entry(path, error);
  if (error) return {path};
  std::vector<std::string> out;
  for (; entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    if (entry->is_regular_file(error)) out.push_back(entry->path());
  }
  std::ranges::sort(out);
  return out;
}

Result<std::vector<std::string>> authorities_in_pem(const std::string& path) {
  std::vector<std::string> out;
  for (const std::string& file : authority_files(path)) {
    const FileContents contents = TRY(parse_certificate_file(file, "", StoreRole::Trust));
    for (const auto& one : contents.certificates) out.push_back(x509::to_pem(PEM_write_bio_X509, one.get()));
  }
  return out;
}

Result<> load_certificate_files(SSL_CTX* context, const CertificateFiles& files, TlsUse use) {
  if (!files.authorities.empty()) {
    TRY(use_authorities(context, files, use));
  } else if (use == TlsUse::Client || files.trusts_system) {
    TRY(use_system_authorities(context));
  }
  if (!files.authorities_text.empty()) TRY(load_authority_text(context, files.authorities_text));
  if (files.issue) return use_own_text(context, TRY(files.issue()));
  return files.certificate.empty() ? Result<>() : use_own_certificate(context, files, use);
}

// The server names no authority to its clients, because a client of Go then withholds a certificate of a newer root.
Result<> load_authority_text(SSL_CTX* context, const std::string& text) {
  const FileContents authorities = TRY(parse_pem(text, ""));
  if (authorities.certificates.empty()) return fail(Code::Invalid, "there is no certificate of an authority");
  for (const auto& one : authorities.certificates) X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one.get());
  return {};
}

Result<> load_certificate_texts(SSL_CTX* context, const CertificateTexts& texts) {
  TRY(load_authority_text(context, texts.authorities));
  return use_own_text(context, texts.certificate + '\n' + texts.key);
}

}  // namespace witan::os
