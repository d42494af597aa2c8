#include "foundation/os/certificate_review.h"

#include <fmt/format.h>
#include <openssl/ssl.h>
#include "foundation/base/check.h"
#include "foundation/base/openssl_pointer.h"
#include "foundation/os/certificate_chain.h"
#include "foundation/os/tls_rules.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {

namespace {

int verify_own_certificate(SSL_CTX* context, CertificateUsage usage) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&chain));
  const OpenSslPointer<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  CHECK(X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context), chain) ==
        1);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), SSL_CTX_get_security_level(context));
  return verify_chain(check.get(), usage);
}

// Empty if there is no doubt.
std::string doubt_about(const TlsContext& context, const MemberEnds& ends) {
  const X509* const own = SSL_CTX_get0_certificate(context.get());
  if (own == nullptr) return {};
  if (X509_cmp_current_time(X509_get0_notAfter(own)) < 0) return "has expired: renew it";
  if (X509_cmp_current_time(X509_get0_notBefore(own)) > 0) return "is not valid yet: check the clock";
  if (context.revocations().contains(own)) return "is revoked: replace it";
  if (!ends.name.empty() && !has_certified_name(describe_self(context.get()), ends.name)) {
    return "would be refused by the other members: it needs the name " + ends.name;
  }
  int verdict = ends.accepts ? verify_own_certificate(context.get(), CertificateUsage::Server) : X509_V_OK;
  if (verdict == X509_V_OK && ends.connects) verdict = verify_own_certificate(context.get(), CertificateUsage::Client);
  if (verdict == X509_V_OK) return {};
  return fmt::format(
      "would be refused by the other members ({}): it needs a trusted authority with a strong key, and the "
      "usages for servers and clients",
      X509_verify_cert_error_string(verdict));
}

}  // namespace

CertificateFindings review_certificates(const CertificateFiles& files, const MemberEnds& ends) {
  CertificateFindings findings;
  if (const auto context = TlsContext::with_certificates(files, TlsUse::Server, {})) {
    const std::string doubt = doubt_about(**context, ends);
    if (!doubt.empty()) findings.doubts.push_back(fmt::format("the certificate in '{}' {}", files.certificate, doubt));
    return findings;
  }
  const CertificateFiles parts[] = {
      {.authorities = files.authorities, .authorities_password = files.authorities_password},
      {.certificate = files.certificate, .key = files.key, .key_password = files.key_password},
      {.revocations = files.revocations}};
  for (const CertificateFiles& part : parts) {
    const auto loaded = TlsContext::with_certificates(part, TlsUse::Server, {});
    if (!loaded) findings.refusals.push_back(loaded.error().message);
  }
  return findings;
}

}  // namespace witan::os
