#include "base/certificate.h"

#include <array>
#include <memory>

#include <fmt/format.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

namespace witan {
namespace {

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

bool add_extension(X509* certificate, int id, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
  const Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()), X509_EXTENSION_free);
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

}  // namespace

Result<RootCertificate> make_root_certificate(const std::string& name, const std::string& uri, WallTime from,
                                              WallTime until) {
  const Owned<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
  const Owned<X509> owner(X509_new(), X509_free);
  const Owned<BIO> pem(BIO_new(BIO_s_mem()), BIO_free_all);
  X509* const x = owner.get();
  const auto* const name_bytes = reinterpret_cast<const unsigned char*>(name.c_str());
  std::array<unsigned char, 20> fingerprint{};
  std::array<unsigned char, 20> key_id{};
  const bool filled =
      key && x && pem && X509_set_version(x, X509_VERSION_3) && ASN1_INTEGER_set(X509_get_serialNumber(x), 1) &&
      ASN1_TIME_set(X509_getm_notBefore(x), from.ms / 1000) && ASN1_TIME_set(X509_getm_notAfter(x), until.ms / 1000) &&
      X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8, name_bytes, -1, -1, 0) &&
      X509_set_issuer_name(x, X509_get_subject_name(x)) && X509_set_pubkey(x, key.get());
  const bool extended = filled && add_extension(x, NID_basic_constraints, "critical,CA:TRUE") &&
                        add_extension(x, NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign") &&
                        add_extension(x, NID_subject_key_identifier, "hash") &&
                        add_extension(x, NID_subject_alt_name, "URI:" + uri);
  const bool written = extended && X509_sign(x, key.get(), EVP_sha256()) > 0 && PEM_write_bio_X509(pem.get(), x) &&
                       X509_digest(x, EVP_sha1(), fingerprint.data(), nullptr) &&
                       X509_pubkey_digest(x, EVP_sha1(), key_id.data(), nullptr);
  if (!written) return fail(Code::Io, "OpenSSL cannot create a certificate with a P-256 key");
  char* text = nullptr;
  const size_t size = BIO_get_mem_data(pem.get(), &text);
  return RootCertificate{std::string(text, size), fmt::format("{:02x}", fmt::join(fingerprint, ":")),
                         fmt::format("{:02x}", fmt::join(key_id, ":"))};
}

}  // namespace witan
