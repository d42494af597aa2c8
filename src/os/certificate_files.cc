#include "os/certificate_files.h"

#include <memory>
#include <sstream>
#include <string_view>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "os/input_file.h"

namespace witan::os {
namespace {

// Without this function, OpenSSL would ask for a pass phrase on the terminal.
int no_pass_phrase(char*, int, int, void*) { return 0; }

bool use_authorities(SSL_CTX* context, BIO* pem) {
  STACK_OF(X509_INFO)* const items = PEM_X509_INFO_read_bio(pem, nullptr, no_pass_phrase, nullptr);
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  int added = 0;
  for (int i = 0; i < sk_X509_INFO_num(items); ++i) {
    const X509_INFO* const item = sk_X509_INFO_value(items, i);
    if (item->x509 != nullptr) added += X509_STORE_add_cert(store, item->x509);
  }
  sk_X509_INFO_pop_free(items, X509_INFO_free);
  return added > 0;
}

bool use_chain(SSL_CTX* context, BIO* pem) {
  bool first = true;
  while (X509* const next = PEM_read_bio_X509_AUX(pem, nullptr, no_pass_phrase, nullptr)) {
    const bool used = (first ? SSL_CTX_use_certificate(context, next) : SSL_CTX_add1_chain_cert(context, next)) == 1;
    X509_free(next);
    if (!used) return false;
    first = false;
  }
  return !first && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

// Fails also if the key does not belong to the certificate.
bool use_private_key(SSL_CTX* context, BIO* pem) {
  EVP_PKEY* const key = PEM_read_bio_PrivateKey(pem, nullptr, no_pass_phrase, nullptr);
  const bool used = key != nullptr && SSL_CTX_use_PrivateKey(context, key) == 1;
  EVP_PKEY_free(key);
  return used;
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

Result<> use_pem_file(SSL_CTX* context, const std::string& path, bool (*use)(SSL_CTX*, BIO*), const char* content) {
  const auto unusable = [&](std::string_view why) {
    return fail(Code::Invalid, fmt::format("cannot use '{}' as the file with {}: {}", path, content, why));
  };
  const Result<std::string> text = read_text_file(path);
  if (!text) return unusable(text.error().message);
  const std::string strict = strict_pem(*text);
  ERR_clear_error();
  const std::unique_ptr<BIO, int (*)(BIO*)> pem(BIO_new_mem_buf(strict.c_str(), -1), BIO_free);
  const bool used = pem != nullptr && use(context, pem.get());
  const unsigned long error = ERR_peek_last_error();
  ERR_clear_error();
  if (used) return {};
  const char* const reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return unusable(fmt::format("{} (expected PEM without a pass phrase)", reason == nullptr ? "none found" : reason));
}

}  // namespace

Result<> load_certificate_files(SSL_CTX* context, const CertificateFiles& files) {
  if (!files.authorities.empty()) {
    TRY(use_pem_file(context, files.authorities, use_authorities, "the certificates of authorities"));
  } else if (SSL_CTX_set_default_verify_paths(context) != 1) {
    return fail(Code::Invalid, "cannot use the system's certificates of authorities");
  }
  if (files.certificate.empty()) return {};
  TRY(use_pem_file(context, files.certificate, use_chain, "the client's certificate"));
  return use_pem_file(context, files.key, use_private_key, "the private key of the client's certificate");
}

}  // namespace witan::os
