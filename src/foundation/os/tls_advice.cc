#include "foundation/os/tls_advice.h"

#include <optional>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "foundation/env/tls_rejection.h"

namespace witan::os {
namespace {

// The advice after the client has rejected the server's certificate.
std::string advice_for_verdict(long verdict, const CertificateFiles& files) {
  switch (verdict) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH: return "connect by a name or an address that the server's certificate has";
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID: return "renew the server's certificate or its authority, or correct the clock";
    case X509_V_ERR_CERT_REVOKED:
    case X509_V_ERR_INVALID_PURPOSE: return "replace the server's certificate";
    default: break;
  }
  if (files.authorities.empty()) return "name the file with the server's authority (cacert), or use a context";
  return fmt::format("add the server's authority to '{}'", files.authorities);
}

// The advice after the server has sent an alert (RFC 8446, 6.2). There is none for an alert that may pass, such as the
// internal_error of a server that reads half-written files.
std::optional<std::string> advice_for_alert(int alert, const CertificateFiles& files) {
  switch (alert) {
    case SSL_AD_PROTOCOL_VERSION:
    case SSL_AD_INSUFFICIENT_SECURITY: return "let the server offer TLS 1.2 or 1.3 with a usual cipher suite";
    case SSL_AD_HANDSHAKE_FAILURE:
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_EXPIRED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_CERTIFICATE_REQUIRED:
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_ACCESS_DENIED:
    case SSL_AD_DECRYPT_ERROR: break;
    default: return std::nullopt;
  }
  if (files.certificate.empty()) return "give the client a certificate (cert and key)";
  return fmt::format("replace '{}' by a valid certificate of an authority that the server trusts", files.certificate);
}

std::optional<std::string> advice_for_failure(const SSL* ssl, const TlsStream::Role& role) {
  const CertificateFiles& files = role.credentials->files();
  const long verdict = SSL_get_verify_result(ssl);
  if (role.verify && verdict != X509_V_OK) return advice_for_verdict(verdict, files);
  const unsigned long error = ERR_peek_last_error();
  if (ERR_GET_LIB(error) != ERR_LIB_SSL) return std::nullopt;
  const int alert = ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET;
  // A server sends the second alert if it knows another authority with the same name.
  const bool is_untrusted = alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_DECRYPT_ERROR;
  if (is_untrusted && !role.policy->trust_advice.empty()) return role.policy->trust_advice;
  return advice_for_alert(alert, files);
}

}  // namespace

std::string with_tls_advice(std::string cause, const SSL* ssl, const TlsStream::Role& role) {
  if (!role.is_client_of_files()) return cause;
  std::optional<std::string> advice = advice_for_failure(ssl, role);
  if (!advice) return cause;
  if (const Result<> read = role.credentials->last_reload(); !read) {
    *advice += ". The old certificates are still in use: " + read.error().message;
  }
  return env::tls_rejection(std::move(cause), *advice);
}

}  // namespace witan::os
