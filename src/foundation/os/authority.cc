#include "foundation/os/authority.h"

#include <fmt/format.h>

#include "foundation/base/x509.h"
#include "foundation/os/certificate_files.h"

namespace witan::os {
namespace {

using OwnedList = OpenSslPointer<X509_CRL, X509_CRL_free>;

struct Signer {
  x509::Certificate certificate;
  x509::Key key;
};

x509::Time asn1_time(WallTime time) { return x509::Time(ASN1_TIME_set(nullptr, time.ms / 1000)); }

Result<Signer> signer_of(const CertifiedKey& authority) {
  Signer out{x509::Certificate(x509::from_pem(authority.certificate, PEM_read_bio_X509)),
             x509::Key(x509::from_pem(authority.key, PEM_read_bio_PrivateKey))};
  if (out.certificate == nullptr || out.key == nullptr || X509_check_ca(out.certificate.get()) == 0 ||
      X509_check_private_key(out.certificate.get(), out.key.get()) != 1) {
    return fail(Code::Invalid, "the files of the authority are not the certificate of an authority and its key");
  }
  return out;
}

Result<> add_revocation(X509_CRL* list, const Signer& signer, const std::string& text, ASN1_TIME* now) {
  const x509::Certificate certificate(x509::from_pem(text, PEM_read_bio_X509));
  if (certificate == nullptr || X509_verify(certificate.get(), signer.key.get()) != 1) {
    return fail(Code::Invalid, "the authority has not signed a certificate that is to be revoked");
  }
  X509_REVOKED* entry = nullptr;
  if (X509_CRL_get0_by_cert(list, &entry, certificate.get()) != 0) return {};
  entry = X509_REVOKED_new();
  CHECK(X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate.get())) == 1);
  CHECK(X509_REVOKED_set_revocationDate(entry, now) == 1 && X509_CRL_add0_revoked(list, entry) == 1);
  return {};
}

}  // namespace

Result<CertifiedKey> make_certificate(const CertificateRequest& request, const CertifiedKey* authority) {
  Signer signer;
  if (authority != nullptr) signer = TRY(signer_of(*authority));
  const x509::Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  if (key == nullptr) return fail(Code::Invalid, std::string(kUnusableOpenSsl));
  x509::Subject subject{.name = request.name, .key = key.get(), .begin = request.begin, .end = request.end};
  if (request.kind == CertificateRequest::Kind::Authority) subject.use = x509::Use::SignsLeaves;
  if (request.kind == CertificateRequest::Kind::Member) subject.use = x509::Use::ServerAndClient;
  TRY(add_hosts(subject, request.hosts));
  if (!request.uri.empty()) subject.other_names.emplace_back(GEN_URI, request.uri);
  subject.permitted_domains = request.permitted_domains;
  const auto certificate = TRY(x509::sign(subject, signer.certificate.get(), (signer.key ? signer.key : key).get()));
  return CertifiedKey{x509::to_pem(PEM_write_bio_X509, certificate.get()),
                      x509::to_pem(PEM_write_bio_PrivateKey, key.get(), nullptr, nullptr, 0, nullptr, nullptr)};
}

Result<Validity> validity_of_authority(const CertifiedKey& authority) {
  const Signer signer = TRY(signer_of(authority));
  return Validity{x509::wall_time_of(X509_get0_notBefore(signer.certificate.get())),
                  x509::wall_time_of(X509_get0_notAfter(signer.certificate.get()))};
}

Result<std::string> make_revocation_list(const CertifiedKey& authority, const std::string& old_list,
                                         std::span<const std::string> certificates, WallTime now) {
  const Signer signer = TRY(signer_of(authority));
  const OwnedList list(old_list.empty() ? X509_CRL_new() : x509::from_pem(old_list, PEM_read_bio_X509_CRL));
  if (list == nullptr || (!old_list.empty() && X509_CRL_verify(list.get(), signer.key.get()) != 1)) {
    return fail(Code::Invalid, "the revocation list is damaged, or belongs to another authority");
  }
  const x509::Time time = asn1_time(now);
  CHECK(X509_CRL_set_version(list.get(), X509_CRL_VERSION_2) == 1);
  CHECK(X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(signer.certificate.get())) == 1);
  CHECK(X509_CRL_set1_lastUpdate(list.get(), time.get()) == 1);
  CHECK(X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(signer.certificate.get())) == 1);
  for (const std::string& certificate : certificates) TRY(add_revocation(list.get(), signer, certificate, time.get()));
  if (X509_CRL_sign(list.get(), signer.key.get(), EVP_sha256()) <= 0) {
    return fail(Code::Invalid, "the key of the authority cannot sign with SHA-256");
  }
  return x509::to_pem(PEM_write_bio_X509_CRL, list.get());
}

}  // namespace witan::os
