#include "foundation/os/certificate_chain.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <algorithm>
#include <cstddef>
#include <vector>
#include "foundation/base/check.h"
#include "foundation/base/x509.h"
#include "foundation/os/name_constraints.h"

namespace witan::os {

namespace {

// Real chains have two to four certificates. The limit bounds the work for a client that sends hundreds.
constexpr int kMaxTriedIssuers = 32;
constexpr int kLeastSignatureBits = 112;  // excludes MD5 and SHA-1

void free_certificate_stack(STACK_OF(X509) * stack) { sk_X509_pop_free(stack, X509_free); }
using CertificateStack = OpenSslPointer<STACK_OF(X509), free_certificate_stack>;

CertificateStack stack_of(const std::vector<X509*>& certificates) {
  CertificateStack stack(sk_X509_new_null());
  for (X509* const certificate : certificates)
    CHECK(X509_add_cert(stack.get(), certificate, X509_ADD_FLAG_UP_REF) == 1);
  return stack;
}

std::vector<X509*> certificates_in(const STACK_OF(X509) * stack) {
  std::vector<X509*> certificates(std::max(sk_X509_num(stack), 0));
  for (size_t i = 0; i < certificates.size(); ++i) certificates[i] = sk_X509_value(stack, static_cast<int>(i));
  return certificates;
}

bool has_equal(const std::vector<X509*>& certificates, const X509* wanted) {
  return std::ranges::any_of(certificates, [&](const X509* one) { return X509_cmp(one, wanted) == 0; });
}

bool is_signed_by(X509* certificate, const X509* issuer) {
  int bits = 0;
  if (X509_get_signature_info(certificate, nullptr, nullptr, &bits, nullptr) != 1) return false;
  return bits >= kLeastSignatureBits && X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
}

// Whether the constraints of `issuer` allow the certificates `below` it, of which the leaf is the first.
bool may_issue(X509* issuer, const std::vector<X509*>& below, bool is_trusted, CertificateRules rules) {
  constexpr int kAuthority = 1;  // results of X509_check_ca()
  constexpr int kRootOfVersion1 = 3;
  const int kind = X509_check_ca(issuer);
  if (kind != kAuthority && !(is_trusted && kind == kRootOfVersion1)) return false;
  const long most_intermediates = X509_get_pathlen(issuer);
  if (most_intermediates >= 0 && std::ssize(below) - 1 > most_intermediates) return false;
  if (rules != CertificateRules::Java) {
    return std::ranges::all_of(below, [&](X509* one) { return go_permits_names(issuer, one); });
  }
  const OpenSslPointer<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free> names(
      static_cast<NAME_CONSTRAINTS*>(X509_get_ext_d2i(issuer, NID_name_constraints, nullptr, nullptr)));
  if (names == nullptr) return true;
  const auto is_permitted = [&](X509* one) { return NAME_CONSTRAINTS_check(one, names.get()) == X509_V_OK; };
  return std::ranges::all_of(below, is_permitted) && NAME_CONSTRAINTS_check_CN(below.front(), names.get()) == X509_V_OK;
}

class ChainSearch {
 public:
  ChainSearch(X509_STORE_CTX* context, CertificateUsage usage, CertificateRules rules)
      : context_(context), usage_(usage), rules_(rules) {}

  // Returns the whole chain that begins with `path`; null if there is none. A signature is checked only after its
  // issuer was proven, because a client could otherwise choose a key that is expensive to use.
  CertificateStack complete(const std::vector<X509*>& path) {
    X509* const last = path.back();
    if (!has_usage(last, usage_) || !is_valid_alone(last, path.size() == 1)) return nullptr;
    if (is_trusted(last)) return stack_of(path);
    const X509_NAME* const name = X509_get_issuer_name(last);
    const CertificateStack trusted(X509_STORE_CTX_get1_certs(context_, name));
    std::vector<X509*> issuers = certificates_in(trusted.get());
    std::ranges::copy(certificates_in(X509_STORE_CTX_get0_untrusted(context_)), std::back_inserter(issuers));
    for (X509* const issuer : issuers) {
      if (X509_NAME_cmp(X509_get_subject_name(issuer), name) != 0 || has_equal(path, issuer)) continue;
      ++tried_;
      if (tried_ > kMaxTriedIssuers) return nullptr;
      std::vector<X509*> longer = path;
      longer.push_back(issuer);
      CertificateStack chain = complete(longer);
      if (chain != nullptr && is_signed_by(last, issuer) && may_issue(issuer, path, is_trusted(issuer), rules_))
        return chain;
    }
    return nullptr;
  }

 private:
  bool is_trusted(X509* certificate) const {
    const CertificateStack namesakes(X509_STORE_CTX_get1_certs(context_, X509_get_subject_name(certificate)));
    return has_equal(certificates_in(namesakes.get()), certificate);
  }

  // Lets OpenSSL check the dates, the key, the critical extensions and, for the leaf, the host.
  bool is_valid_alone(X509* certificate, bool is_leaf) const {
    const CertificateStack itself = stack_of({certificate});
    const OpenSslPointer<X509_STORE_CTX, X509_STORE_CTX_free> alone(X509_STORE_CTX_new());
    CHECK(X509_STORE_CTX_init(alone.get(), nullptr, certificate, nullptr) == 1);
    X509_STORE_CTX_set0_trusted_stack(alone.get(), itself.get());
    X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(alone.get());
    CHECK(X509_VERIFY_PARAM_set1(rules, X509_STORE_CTX_get0_param(context_)) == 1);
    if (!is_leaf) {
      X509_VERIFY_PARAM_set1_host(rules, nullptr, 0);
      X509_VERIFY_PARAM_set1_ip(rules, nullptr, 0);
    }
    return X509_verify_cert(alone.get()) == 1;
  }

  X509_STORE_CTX* const context_;
  const CertificateUsage usage_;
  const CertificateRules rules_;
  int tried_ = 0;
};

int verify_with_openssl(X509_STORE_CTX* context, CertificateUsage usage, CertificateRules rules) {
  if (X509_verify_cert(context) != 1) return std::max(X509_STORE_CTX_get_error(context), X509_V_ERR_UNSPECIFIED);
  const std::vector<X509*> chain = certificates_in(X509_STORE_CTX_get0_chain(context));
  // Go excludes more names than OpenSSL.
  for (auto issuer = chain.begin() + 1; issuer < chain.end() && rules != CertificateRules::Java; ++issuer) {
    const auto is_permitted = [&](X509* one) { return go_permits_names(*issuer, one); };
    if (!std::all_of(chain.begin(), issuer, is_permitted)) return X509_V_ERR_EXCLUDED_VIOLATION;
  }
  const auto is_usable = [&](X509* certificate) { return has_usage(certificate, usage); };
  return std::ranges::all_of(chain, is_usable) ? X509_V_OK : X509_V_ERR_INVALID_PURPOSE;
}

}  // namespace

bool has_usage(X509* certificate, CertificateUsage usage) {
  if (usage == CertificateUsage::Any) return true;
  const uint32_t wanted = usage == CertificateUsage::Client ? XKU_SSL_CLIENT : XKU_SSL_SERVER | XKU_SGC;
  return (X509_get_extended_key_usage(certificate) & (wanted | XKU_ANYEKU)) != 0;
}

int verify_chain(X509_STORE_CTX* context, CertificateUsage usage, CertificateRules rules) {
  X509_STORE_CTX_set_flags(context, X509_V_FLAG_PARTIAL_CHAIN);
  const int verdict = verify_with_openssl(context, usage, rules);
  if (verdict == X509_V_OK || verdict == X509_V_ERR_CERT_REJECTED) return verdict;
  CertificateStack chain = ChainSearch(context, usage, rules).complete({X509_STORE_CTX_get0_cert(context)});
  ERR_clear_error();
  if (chain == nullptr) return verdict;
  X509_STORE_CTX_set0_verified_chain(context, chain.release());
  return X509_V_OK;
}

}  // namespace witan::os
