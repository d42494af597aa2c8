// CertificateFiles: the files with which a client checks a server, and with which it proves who it is itself.
#pragma once

#include <string>

#include "base/result.h"

struct ssl_ctx_st;

namespace witan::os {

// All files are in PEM format.
struct CertificateFiles {
  std::string authorities;  // certificates that sign those of servers; empty: the authorities of the system
  std::string certificate;  // of the client, followed by its chain; empty: none
  std::string key;          // the private key of `certificate`, without a pass phrase
};

// Loads the files into an SSL_CTX. Error: Invalid, with the file and the cause.
Result<> load_certificate_files(ssl_ctx_st* context, const CertificateFiles& files);

}  // namespace witan::os
