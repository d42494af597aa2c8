#include "foundation/os/revocations.h"

#include <vector>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "foundation/base/openssl_pointer.h"
#include "foundation/os/input_file.h"

namespace witan::os {
namespace {

using RevocationList = OpenSslPointer<X509_CRL, X509_CRL_free>;

std::string bytes_of_serial(const ASN1_INTEGER* serial) {
  return {ASN1_STRING_get0_data(serial), ASN1_STRING_get0_data(serial) + ASN1_STRING_length(serial)};
}

// OpenSSL hashes the canonical form of a name, so the string types of two encodings may differ.
std::string revocation_key(const X509_NAME* issuer, const ASN1_INTEGER* serial) {
  return fmt::format("{:x} {}", X509_NAME_hash_ex(issuer, nullptr, nullptr, nullptr), bytes_of_serial(serial));
}

// Returns no list if any list is damaged.
std::vector<RevocationList> parse_revocation_lists(const std::string& bytes) {
  std::vector<RevocationList> out;
  const auto* der = reinterpret_cast<const unsigned char*>(bytes.data());
  if (X509_CRL* const list = d2i_X509_CRL(nullptr, &der, static_cast<long>(bytes.size()))) {
    out.emplace_back(list);
    return out;
  }
  const std::string text = normalize_lines(bytes).value_or("");
  const OpenSslPointer<BIO, BIO_free> pem(BIO_new_mem_buf(text.c_str(), -1));
  std::string no_password;
  while (X509_CRL* const list = PEM_read_bio_X509_CRL(pem.get(), nullptr, nullptr, no_password.data())) {
    out.emplace_back(list);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) out.clear();
  ERR_clear_error();
  return out;
}

}  // namespace

Result<Revocations> Revocations::read(const std::string& path, CertificateRules rules) {
  const Result<std::string> bytes = read_whole_file(path);
  const std::vector<RevocationList> lists = parse_revocation_lists(bytes.value_or(""));
  if (lists.empty()) {
    return fail(Code::Invalid, fmt::format("cannot use '{}' as the file with revocation lists: {}", path,
                                           bytes ? "expected a list in PEM or DER format" : bytes.error().message));
  }
  Revocations out;
  for (const RevocationList& list : lists) {
    const STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
      const ASN1_INTEGER* const serial = X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i));
      out.revoked_.insert(revocation_key(X509_CRL_get_issuer(list.get()), serial));
      if (rules == CertificateRules::Etcd && lists.size() == 1) out.serials_.insert(bytes_of_serial(serial));
    }
  }
  return out;
}

bool Revocations::contains_serial_of(const X509* certificate) const {
  return !serials_.empty() && serials_.contains(bytes_of_serial(X509_get0_serialNumber(certificate)));
}

bool Revocations::contains(const X509* certificate) const {
  return !revoked_.empty() &&
         revoked_.contains(revocation_key(X509_get_issuer_name(certificate), X509_get0_serialNumber(certificate)));
}

}  // namespace witan::os
