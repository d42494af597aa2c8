#include "foundation/base/x509.h"

#include <fmt/format.h>

namespace witan::x509 {
namespace {

// `status` is the result of a function of OpenSSL that sets `part`.
Result<> check_part(int status, std::string_view part) {
  if (status > 0) return {};
  ERR_clear_error();
  return fail(Code::Invalid, fmt::format("a certificate cannot have {}", part));
}

Result<> add_uses(X509* certificate, X509* issuer, Use use) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int id, const char* value) {
    const OpenSslPointer<X509_EXTENSION, X509_EXTENSION_free> made(X509V3_EXT_conf_nid(nullptr, &context, id, value));
    return check_part(made ? X509_add_ext(certificate, made.get(), -1) : 0, value);
  };
  TRY(add(NID_subject_key_identifier, "hash"));
  if (issuer != certificate) TRY(add(NID_authority_key_identifier, "keyid,issuer"));
  if (use == Use::SignsAuthorities || use == Use::SignsLeaves) {
    TRY(add(NID_basic_constraints, use == Use::SignsLeaves ? "critical,CA:TRUE,pathlen:0" : "critical,CA:TRUE"));
    return add(NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign");
  }
  TRY(add(NID_basic_constraints, "critical,CA:FALSE"));
  TRY(add(NID_key_usage, "critical,digitalSignature"));
  return add(NID_ext_key_usage, use == Use::Client ? "clientAuth" : "serverAuth,clientAuth");
}

Result<> add_name_constraints(X509* certificate, const std::vector<std::string>& domains) {
  if (domains.empty()) return {};
  Subject checked;
  TRY(add_hosts(checked, domains));
  std::string value = "critical";
  for (const std::string& domain : domains) value += ",permitted;DNS:" + domain;
  const OpenSslPointer<X509_EXTENSION, X509_EXTENSION_free> made(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_name_constraints, value.c_str()));
  return check_part(made ? X509_add_ext(certificate, made.get(), -1) : 0, value);
}

// The other names are not passed as a setting of OpenSSL, in which a comma would begin a further name.
Result<> add_names(X509* certificate, const Subject& subject) {
  const auto* const common = reinterpret_cast<const unsigned char*>(subject.name.c_str());
  TRY(check_part(X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8, common, -1, -1, 0),
                 fmt::format("'{}', which is not a name of 1 to 64 characters", subject.name)));
  if (subject.other_names.empty()) return {};
  const OpenSslPointer<GENERAL_NAMES, GENERAL_NAMES_free> names(GENERAL_NAMES_new());
  for (const auto& [type, text] : subject.other_names) {
    GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, type, text.c_str(), 0);
    TRY(check_part(name != nullptr ? sk_GENERAL_NAME_push(names.get(), name) : 0, "the name " + text));
  }
  return check_part(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, 0), "these names");
}

}  // namespace

Result<Certificate> sign(const Subject& subject, X509* issuer, EVP_PKEY* issuer_key) {
  Certificate owner(X509_new());
  X509* const made = owner.get();
  if (issuer == nullptr) issuer = made;
  const OpenSslPointer<BIGNUM, BN_free> serial(BN_new());
  CHECK(BN_rand(serial.get(), subject.serial_bits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1, "no random bytes");
  CHECK(BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made)) != nullptr);
  CHECK(X509_set_version(made, X509_VERSION_3) == 1);
  TRY(check_part(ASN1_TIME_set(X509_getm_notBefore(made), subject.begin.ms / 1000) != nullptr, "this beginning"));
  TRY(check_part(ASN1_TIME_set(X509_getm_notAfter(made), subject.end.ms / 1000) != nullptr, "this end"));
  TRY(add_names(made, subject));
  TRY(check_part(X509_set_issuer_name(made, X509_get_subject_name(issuer)), "this issuer"));
  TRY(check_part(X509_set_pubkey(made, subject.key), "this key"));
  TRY(add_uses(made, issuer, subject.use));
  TRY(add_name_constraints(made, subject.permitted_domains));
  TRY(check_part(X509_sign(made, issuer_key, EVP_sha256()), "an authority whose key cannot sign with SHA-256"));
  return owner;
}

WallTime wall_time_of(const ASN1_TIME* time) {
  const Time start(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int rest_s = 0;
  if (ASN1_TIME_diff(&days, &rest_s, start.get(), time) != 1) return {};
  return {(int64_t{days} * 86400 + rest_s) * 1000};
}

Result<> add_hosts(Subject& subject, const std::vector<std::string>& hosts) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.*";
  for (const std::string& host : hosts) {
    const OpenSslPointer<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
    const bool is_name = !host.empty() && host.size() <= 253 && host.find_first_not_of(kLetters) == std::string::npos;
    if (!is_name && (address == nullptr || host.find_first_not_of("0123456789abcdefABCDEF:.") != std::string::npos)) {
      return fail(Code::Invalid, fmt::format("'{}' is not a host name or an IP address without a port", host));
    }
    // Most clients accept only the form without the final dot (RFC 5280, 4.2.1.6). Released ones look for the dot.
    if (host.size() > 1 && host.ends_with('.'))
      subject.other_names.emplace_back(GEN_DNS, host.substr(0, host.size() - 1));
    subject.other_names.emplace_back(address == nullptr ? GEN_DNS : GEN_IPADD, host);
  }
  return {};
}

}  // namespace witan::x509
