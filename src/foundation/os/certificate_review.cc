#include "foundation/os/certificate_review.h"

#include <fmt/format.h>
#include <openssl/ssl.h>
#include "foundation/base/check.h"
#include "foundation/base/openssl_pointer.h"
#include "foundation/base/x509.h"
#include "foundation/os/certificate_chain.h"
#include "foundation/os/java_names.h"
#include "foundation/os/tls_rules.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {

namespace {

int verify_own_certificate(const TlsContext& tls, CertificateUsage usage) {
  SSL_CTX* const context = tls.get();
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, static_cast<void*>(&chain));
  const OpenSslPointer<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  CHECK(X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context), chain) ==
        1);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), SSL_CTX_get_security_level(context));
  return verify_chain(check.get(), usage, tls.rules());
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
  int verdict = ends.accepts ? verify_own_certificate(context, CertificateUsage::Server) : X509_V_OK;
  if (verdict == X509_V_OK && ends.connects) verdict = verify_own_certificate(context, CertificateUsage::Client);
  if (verdict == X509_V_OK) return {};
  return fmt::format(
      "would be refused by the other members ({}): it needs a trusted authority with a strong key, and the "
      "usages for servers and clients",
      X509_verify_cert_error_string(verdict));
}

// Java takes only the name and the key of a trusted certificate.
void doubt_authorities_of_java(const TlsContext& context, const std::string& path, std::vector<std::string>& doubts) {
  const STACK_OF(X509_OBJECT)* const all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context.get()));
  for (int i = 0; i < sk_X509_OBJECT_num(all); ++i) {
    const X509* const trusted = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
    if (trusted == nullptr) continue;
    const auto add = [&](std::string_view doubt) {
      doubts.push_back(fmt::format("the trusted certificate {} in '{}' {}",
                                   java_name_of(X509_get_subject_name(trusted)), path, doubt));
    };
    if (X509_cmp_current_time(X509_get0_notAfter(trusted)) < 0 ||
        X509_cmp_current_time(X509_get0_notBefore(trusted)) > 0) {
      add("has expired or is not valid yet. Unlike ZooKeeper, Witan refuses its clients: renew it with the same key");
    }
    if (X509_get_ext_by_NID(trusted, NID_name_constraints, -1) >= 0) {
      add("has name constraints. Unlike ZooKeeper, Witan refuses the clients that break them");
    }
  }
}

}  // namespace

CertificateFindings review_certificates(const CertificateFiles& files, const MemberEnds& ends) {
  CertificateFindings findings;
  if (const auto context = TlsContext::with_certificates(files, TlsUse::Server, {})) {
    const std::string doubt = doubt_about(**context, ends);
    if (!doubt.empty()) findings.doubts.push_back(fmt::format("the certificate in '{}' {}", files.certificate, doubt));
    if (files.rules == CertificateRules::Java && !files.authorities.empty()) {
      doubt_authorities_of_java(**context, files.authorities, findings.doubts);
    }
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

Result<CertificateFacts> facts_of_certificate(const std::string& pem) {
  const x509::Certificate certificate(x509::from_pem(pem, PEM_read_bio_X509));
  if (certificate == nullptr) return fail(Code::Invalid, "the certificate is damaged");
  return CertificateFacts{java_name_of(X509_get_subject_name(certificate.get())),
                          x509::wall_time_of(X509_get0_notBefore(certificate.get()))};
}

}  // namespace witan::os
