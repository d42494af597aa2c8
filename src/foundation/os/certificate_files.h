// CertificateFiles: the files with which one end of a TLS connection checks the other end, and proves its own identity.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

struct ssl_ctx_st;

namespace witan::os {

// The program by whose rules the files are read, where the originals differ.
enum class CertificateRules : uint8_t {
  Go,
  Etcd,  // as Go, and a single revocation list applies to the serial numbers of all issuers
  Java,  // the name constraints of RFC 5280, and a PKCS#12 file trusts only the certificates that Java trusts
};

// A file is in PEM, PKCS#12 or JKS format; its contents decide.
struct CertificateFiles {
  std::string authorities;     // file or directory; empty: a client trusts the authorities of the system, a server none
  std::string certificate;     // followed by its chain; empty: none
  std::string key;             // the private key of `certificate`; may be the same file
  std::string revocations{};   // revocation lists, in PEM or DER format; empty: none
  std::string key_password{};  // of `certificate` and `key`
  std::string authorities_password{};  // of a PKCS#12 or JKS file
  bool trusts_system = false;          // without `authorities`, a server also trusts those of the system

  // From a cluster file, in PEM: further authorities, and a function that makes a new certificate and its key at each
  // load. With the function, `certificate` only names the cluster file in messages.
  std::string authorities_text{};
  std::function<Result<std::string>()> issue{};

  CertificateRules rules = CertificateRules::Go;

  bool has_authorities() const { return !authorities.empty() || trusts_system || !authorities_text.empty(); }
};

// The same in PEM, without files.
struct CertificateTexts {
  std::string authorities;
  std::string certificate;  // followed by its chain
  std::string key;
};

inline constexpr std::string_view kUnusableOpenSsl =
    "OpenSSL offers no random bytes or no ciphers: check the providers in openssl.cnf, and the variable OPENSSL_CONF";

enum class TlsUse : uint8_t { Client, Server };  // a server may also connect to other servers

// Returns the regular files of a directory, or `path` if it is no directory.
std::vector<std::string> authority_files(const std::string& path);

// Returns each certificate of a file or directory as a block of PEM. Errors: Io; Invalid.
Result<std::vector<std::string>> authorities_in_pem(const std::string& path);

// Loads all files but the revocation lists into an SSL_CTX. Error: Invalid, with the file and the cause.
Result<> load_certificate_files(ssl_ctx_st* context, const CertificateFiles& files, TlsUse use);
// Error of both: Invalid, with the cause.
Result<> load_authority_text(ssl_ctx_st* context, const std::string& text);
Result<> load_certificate_texts(ssl_ctx_st* context, const CertificateTexts& texts);

}  // namespace witan::os
