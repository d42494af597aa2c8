#include "foundation/os/authority.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "foundation/base/check.h"
#include "foundation/os/openssl_pointer.h"

namespace witan::os {
namespace {

using OwnedCertificate = OpenSslPointer<X509, X509_free>;
using OwnedKey = OpenSslPointer<EVP_PKEY, EVP_PKEY_free>;
using OwnedList = OpenSslPointer<X509_CRL, X509_CRL_free>;
using OwnedTime = OpenSslPointer<ASN1_TIME, ASN1_TIME_free>;

struct Signer {
  OwnedCertificate certificate;
  OwnedKey key;
};

// `read` is a function such as PEM_read_bio_X509. The result is null if `text` has no such object.
template <class Read>
auto from_pem(const std::string& text, Read read) {
  const OpenSslPointer<BIO, BIO_free> in(BIO_new_mem_buf(text.c_str(), -1));
  std::string no_password;  // so that OpenSSL does not ask on the terminal
  auto* const object = read(in.get(), nullptr, nullptr, no_password.data());
  ERR_clear_error();
  return object;
}

template <class Write, class... Arguments>
std::string to_pem(Write write, Arguments... arguments) {
  const OpenSslPointer<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  CHECK(write(out.get(), arguments...) == 1);
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

OwnedTime asn1_time(WallTime time) { return OwnedTime(ASN1_TIME_set(nullptr, time.ms / 1000)); }

Result<Signer> signer_of(const CertifiedKey& authority) {
  Signer out{OwnedCertificate(from_pem(authority.certificate, PEM_read_bio_X509)),
             OwnedKey(from_pem(authority.key, PEM_read_bio_PrivateKey))};
  if (out.certificate == nullptr || out.key == nullptr || X509_check_ca(out.certificate.get()) == 0 ||
      X509_check_private_key(out.certificate.get(), out.key.get()) != 1) {
    return fail(Code::Invalid, "the files of the authority are not the certificate of an authority and its key");
  }
  return out;
}

void add_extension(X509* certificate, X509* issuer, int kind, const char* value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const OpenSslPointer<X509_EXTENSION, X509_EXTENSION_free> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value));
  CHECK(extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1, "extension {}", value);
}

void add_uses(X509* certificate, X509* issuer, CertificateRequest::Kind kind) {
  add_extension(certificate, issuer, NID_subject_key_identifier, "hash");
  if (kind == CertificateRequest::Kind::Authority) {
    add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    return add_extension(certificate, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
  }
  add_extension(certificate, issuer, NID_authority_key_identifier, "keyid,issuer");
  add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE");
  add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature");
  add_extension(certificate, issuer, NID_ext_key_usage,
                kind == CertificateRequest::Kind::Member ? "serverAuth,clientAuth" : "clientAuth");
}

Result<> add_hosts(X509* certificate, const std::vector<std::string>& hosts) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.*";
  std::string names;
  for (const std::string& host : hosts) {
    const OpenSslPointer<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
    const bool is_name = !host.empty() && host.size() <= 253 && host.find_first_not_of(kLetters) == std::string::npos;
    if (!is_name && (address == nullptr || host.find_first_not_of("0123456789abcdefABCDEF:.") != std::string::npos)) {
      return fail(Code::Invalid, fmt::format("'{}' is not a host name or an IP address without a port", host));
    }
    names += fmt::format("{}{}:{}", names.empty() ? "" : ",", address == nullptr ? "DNS" : "IP", host);
  }
  if (!names.empty()) add_extension(certificate, certificate, NID_subject_alt_name, names.c_str());
  return {};
}

void set_random_serial(X509* certificate) {
  const OpenSslPointer<BIGNUM, BN_free> number(BN_new());
  CHECK(BN_rand(number.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1, "the system gives no random bytes");
  CHECK(BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr);
}

Result<> add_revocation(X509_CRL* list, const Signer& signer, const std::string& text, ASN1_TIME* now) {
  const OwnedCertificate certificate(from_pem(text, PEM_read_bio_X509));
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
  const OwnedKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const OwnedCertificate owned(X509_new());
  X509* const certificate = owned.get();
  CHECK(key != nullptr && X509_set_version(certificate, X509_VERSION_3) == 1);
  const auto* const name = reinterpret_cast<const unsigned char*>(request.name.c_str());
  if (X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8, name, -1, -1, 0) != 1) {
    return fail(Code::Invalid, fmt::format("'{}' is not a name of 1 to 64 characters", request.name));
  }
  X509* const issuer = authority == nullptr ? certificate : signer.certificate.get();
  set_random_serial(certificate);
  CHECK(X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1);
  CHECK(X509_set1_notBefore(certificate, asn1_time(request.begin).get()) == 1);
  CHECK(X509_set1_notAfter(certificate, asn1_time(request.end).get()) == 1);
  CHECK(X509_set_pubkey(certificate, key.get()) == 1);
  add_uses(certificate, issuer, request.kind);
  TRY(add_hosts(certificate, request.hosts));
  if (X509_sign(certificate, authority == nullptr ? key.get() : signer.key.get(), EVP_sha256()) <= 0) {
    return fail(Code::Invalid, "the key of the authority cannot sign with SHA-256");
  }
  return CertifiedKey{to_pem(PEM_write_bio_X509, certificate),
                      to_pem(PEM_write_bio_PrivateKey, key.get(), nullptr, nullptr, 0, nullptr, nullptr)};
}

Result<std::string> make_revocation_list(const CertifiedKey& authority, const std::string& old_list,
                                         std::span<const std::string> certificates, WallTime now) {
  const Signer signer = TRY(signer_of(authority));
  const OwnedList list(old_list.empty() ? X509_CRL_new() : from_pem(old_list, PEM_read_bio_X509_CRL));
  if (list == nullptr || (!old_list.empty() && X509_CRL_verify(list.get(), signer.key.get()) != 1)) {
    return fail(Code::Invalid, "the revocation list is damaged, or belongs to another authority");
  }
  const OwnedTime time = asn1_time(now);
  CHECK(X509_CRL_set_version(list.get(), X509_CRL_VERSION_2) == 1);
  CHECK(X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(signer.certificate.get())) == 1);
  CHECK(X509_CRL_set1_lastUpdate(list.get(), time.get()) == 1);
  CHECK(X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(signer.certificate.get())) == 1);
  for (const std::string& certificate : certificates) TRY(add_revocation(list.get(), signer, certificate, time.get()));
  if (X509_CRL_sign(list.get(), signer.key.get(), EVP_sha256()) <= 0) {
    return fail(Code::Invalid, "the key of the authority cannot sign with SHA-256");
  }
  return to_pem(PEM_write_bio_X509_CRL, list.get());
}

}  // namespace witan::os
