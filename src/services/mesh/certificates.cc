#include "services/mesh/certificates.h"

#include <algorithm>
#include <array>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "core/auth/signing.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"

namespace witan::mesh {
namespace {

using Kind = CertificateOrder::Kind;
template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

constexpr int64_t kClockToleranceS = 60;
constexpr size_t kMaxPem = 16 << 10;

const unsigned char* bytes_in(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }

// Returns null if the text has no such object. The callback keeps OpenSSL from asking for a pass phrase.
template <class T>
Owned<T> read_pem(std::string_view pem, T* (*read)(BIO*, T**, pem_password_cb*, void*), void (*free)(T*)) {
  if (pem.empty() || pem.size() > kMaxPem) return {nullptr, free};
  const Owned<BIO> in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free_all);
  Owned<T> object(read(in.get(), nullptr, [](char*, int, int, void*) { return -1; }, nullptr), free);
  ERR_clear_error();
  return object;
}

template <class Write>
std::string written_pem(Write write) {
  const Owned<BIO> out(BIO_new(BIO_s_mem()), BIO_free_all);
  CHECK(write(out.get()) == 1, "OpenSSL cannot write PEM");
  std::string text(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

bool is_mesh_key(const EVP_PKEY* key) {
  std::array<char, 32> curve{};
  const bool named = key != nullptr && EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1;
  ERR_clear_error();
  const std::string_view name = curve.data();
  return named && (name == "prime256v1" || name == "secp384r1" || name == "secp521r1");
}

std::string digest_text(const X509* certificate, decltype(X509_digest)* digest) {
  std::array<unsigned char, 20> bytes{};
  CHECK(digest(certificate, EVP_sha1(), bytes.data(), nullptr) == 1);
  return fmt::format("{:02x}", fmt::join(bytes, ":"));
}

Error unusable_key() { return {Code::Invalid, "expected a key on the curve P-256, P-384 or P-521, in PEM"}; }

Result<KeyPair> pair_of(const Owned<EVP_PKEY>& owner) {
  EVP_PKEY* const key = owner.get();
  if (!is_mesh_key(key)) return unusable_key();
  const auto write_private = [key](BIO* out) {
    return PEM_write_bio_PrivateKey_traditional(out, key, nullptr, nullptr, 0, nullptr, nullptr);
  };
  const Owned<X509> holder(X509_new(), X509_free);
  CHECK(X509_set_pubkey(holder.get(), key) == 1);
  return KeyPair{written_pem(write_private), written_pem([key](BIO* out) { return PEM_write_bio_PUBKEY(out, key); }),
                 static_cast<uint32_t>(EVP_PKEY_get_bits(key)), digest_text(holder.get(), X509_pubkey_digest)};
}

// The URI is not passed as a setting of OpenSSL, in which a comma would begin another name.
bool add_uri(X509* certificate, const std::string& uri) {
  const Owned<GENERAL_NAMES> names(GENERAL_NAMES_new(), GENERAL_NAMES_free);
  GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, GEN_URI, uri.c_str(), 0);
  return name != nullptr && sk_GENERAL_NAME_push(names.get(), name) == 1 &&
         X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, 0) == 1;
}

bool add_extensions(X509* certificate, X509* issuer, const CertificateOrder& order) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int id, const char* value) {
    const Owned<X509_EXTENSION> made(X509V3_EXT_conf_nid(nullptr, &context, id, value), X509_EXTENSION_free);
    return made && X509_add_ext(certificate, made.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash") || !add_uri(certificate, order.uri)) return false;
  if (issuer != certificate && !add(NID_authority_key_identifier, "keyid")) return false;
  if (order.kind == Kind::Leaf) {
    return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
           add(NID_ext_key_usage, "serverAuth,clientAuth");
  }
  return add(NID_basic_constraints, order.kind == Kind::Root ? "critical,CA:TRUE" : "critical,CA:TRUE,pathlen:0") &&
         add(NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign");
}

int64_t seconds_until_end(const X509* certificate, int64_t now_s) {
  const Owned<ASN1_TIME> now(ASN1_TIME_set(nullptr, now_s), ASN1_TIME_free);
  int days = 0;
  int rest = 0;
  if (ASN1_TIME_diff(&days, &rest, now.get(), X509_get0_notAfter(certificate)) != 1) return 0;
  return int64_t{days} * 86400 + rest;
}

}  // namespace

Result<KeyPair> make_key_pair(uint32_t bits) {
  if (bits != 256 && bits != 384 && bits != 521) return fail(Code::Invalid, "a key must have 256, 384 or 521 bits");
  return pair_of({EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", fmt::format("P-{}", bits).c_str()), EVP_PKEY_free});
}

Result<KeyPair> read_key_pair(std::string_view private_key) {
  return pair_of(read_pem(private_key, PEM_read_bio_PrivateKey, EVP_PKEY_free));
}

Result<Certificate> issue(const CertificateOrder& order, const Issuer& issuer) {
  const auto subject_key = read_pem(order.public_key, PEM_read_bio_PUBKEY, EVP_PKEY_free);
  if (!is_mesh_key(subject_key.get())) return unusable_key();
  const auto key = read_pem(issuer.private_key, PEM_read_bio_PrivateKey, EVP_PKEY_free);
  const auto parent = read_pem(issuer.certificate, PEM_read_bio_X509, X509_free);
  if (!key || (!parent && !issuer.certificate.empty())) return fail(Code::Refused, "the authority is unreadable");
  const int64_t now_s = order.now.ms / 1000;
  const int64_t lifetime_s =
      std::min(order.lifetime / seconds(1), parent ? seconds_until_end(parent.get(), now_s) : INT64_MAX);
  if (lifetime_s <= 0) return fail(Code::Refused, "the certificate of the authority has expired");
  // JavaScript represents 53 bits exactly, and a root's number appears in JSON.
  const uint64_t serial = (get_fixed64(auth::random_secret(8).data()) >> (order.kind == Kind::Root ? 11 : 1)) | 1;
  const Owned<X509> owner(X509_new(), X509_free);
  X509* const made = owner.get();
  X509* const signing = parent ? parent.get() : made;
  const std::string name = order.name.substr(0, 64);
  const bool complete =
      X509_set_version(made, X509_VERSION_3) == 1 &&
      ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial) == 1 &&
      ASN1_TIME_set(X509_getm_notBefore(made), now_s - kClockToleranceS) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(made), now_s + lifetime_s) != nullptr &&
      X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8, bytes_in(name), -1, -1, 0) == 1 &&
      X509_set_issuer_name(made, X509_get_subject_name(signing)) == 1 &&
      X509_set_pubkey(made, subject_key.get()) == 1 && add_extensions(made, signing, order) &&
      X509_sign(made, key.get(), EVP_sha256()) > 0;
  ERR_clear_error();
  if (!complete) return fail(Code::Refused, "OpenSSL cannot make the certificate");
  return Certificate{written_pem([made](BIO* out) { return PEM_write_bio_X509(out, made); }),
                     digest_text(made, X509_digest),
                     digest_text(made, X509_pubkey_digest),
                     serial,
                     {(now_s - kClockToleranceS) * 1000},
                     {(now_s + lifetime_s) * 1000}};
}

}  // namespace witan::mesh
