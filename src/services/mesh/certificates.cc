#include "services/mesh/certificates.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/x509.h"

namespace witan::mesh {
namespace {

using Kind = CertificateOrder::Kind;

constexpr int64_t kClockToleranceS = 60;
constexpr size_t kMaxPem = 16 << 10;

// Returns null for a text without a key. The size is limited, because clients send these texts.
x509::Key read_key(std::string_view pem, decltype(PEM_read_bio_PUBKEY)* read) {
  return x509::Key(pem.size() > kMaxPem ? nullptr : x509::from_pem(pem, read));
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

Result<KeyPair> pair_of(const x509::Key& owner) {
  EVP_PKEY* const key = owner.get();
  if (!is_mesh_key(key)) return unusable_key();
  const x509::Certificate holder(X509_new());
  CHECK(X509_set_pubkey(holder.get(), key) == 1);
  return KeyPair{x509::to_pem(PEM_write_bio_PrivateKey_traditional, key, nullptr, nullptr, 0, nullptr, nullptr),
                 x509::to_pem(PEM_write_bio_PUBKEY, key), static_cast<uint32_t>(EVP_PKEY_get_bits(key)),
                 digest_text(holder.get(), X509_pubkey_digest)};
}

int64_t seconds_until_end(const X509* certificate, int64_t now_s) {
  return x509::wall_time_of(X509_get0_notAfter(certificate)).ms / 1000 - now_s;
}

}  // namespace

Result<KeyPair> make_key_pair(uint32_t bits) {
  if (bits != 256 && bits != 384 && bits != 521) return fail(Code::Invalid, "a key must have 256, 384 or 521 bits");
  return pair_of(x509::Key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", fmt::format("P-{}", bits).c_str())));
}

Result<KeyPair> read_key_pair(std::string_view private_key) {
  return pair_of(read_key(private_key, PEM_read_bio_PrivateKey));
}

Result<Certificate> issue(const CertificateOrder& order, const Issuer& issuer) {
  const auto subject_key = read_key(order.public_key, PEM_read_bio_PUBKEY);
  if (!is_mesh_key(subject_key.get())) return unusable_key();
  const auto key = read_key(issuer.private_key, PEM_read_bio_PrivateKey);
  const x509::Certificate parent(x509::from_pem(issuer.certificate.substr(0, kMaxPem), PEM_read_bio_X509));
  if (!key || (!parent && !issuer.certificate.empty())) return fail(Code::Refused, "the authority is unreadable");
  const int64_t now_s = order.now.ms / 1000;
  const int64_t lifetime_s =
      std::min(order.lifetime / seconds(1), parent ? seconds_until_end(parent.get(), now_s) : INT64_MAX);
  if (lifetime_s <= 0) return fail(Code::Refused, "the certificate of the authority has expired");
  x509::Subject subject{.name = order.name.substr(0, 64),
                        .other_names = {{GEN_URI, order.uri}},
                        .key = subject_key.get(),
                        .use = order.kind == Kind::Leaf ? x509::Use::ServerAndClient : x509::Use::SignsLeaves,
                        .serial_bits = 63,
                        .begin = {(now_s - kClockToleranceS) * 1000},
                        .end = {(now_s + lifetime_s) * 1000}};
  TRY(add_hosts(subject, order.hosts));
  if (order.kind == Kind::Root) {
    subject.use = x509::Use::SignsAuthorities;
    subject.serial_bits = 53;  // the number appears in JSON, and JavaScript represents 53 bits exactly
  }
  const Result<x509::Certificate> signed_one = x509::sign(subject, parent.get(), key.get());
  if (!signed_one) return fail(Code::Refused, signed_one.error().message);
  X509* const made = signed_one->get();
  uint64_t serial = 0;
  CHECK(ASN1_INTEGER_get_uint64(&serial, X509_get0_serialNumber(made)) == 1);
  return Certificate{x509::to_pem(PEM_write_bio_X509, made),
                     digest_text(made, X509_digest),
                     digest_text(made, X509_pubkey_digest),
                     serial,
                     subject.begin,
                     subject.end};
}

}  // namespace witan::mesh
