#include "services/mesh/roots.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/auth/signing.h"
#include "foundation/base/coding.h"

namespace witan::mesh {
namespace {

constexpr uint32_t kRootsVersion = 1;

WallTime read_time(wire::Json in) {
  constexpr uint64_t kLatestMs = uint64_t{1} << 43;  // in the year 2248, so that a difference fits into a Duration
  return {static_cast<int64_t>(std::min(in.number<uint64_t>(), kLatestMs))};
}

}  // namespace

// A signer is replaced in the last third of its time, so a leaf of a third of that time is never cut short.
Result<> Lifetimes::check() const {
  if (leaf < seconds(10) || leaf > std::chrono::days(365)) {
    return fail(Code::Invalid, "LeafCertTTL must be between 10s and 8760h");
  }
  if (intermediate < 3 * leaf) return fail(Code::Invalid, "IntermediateCertTTL must be at least 3 times LeafCertTTL");
  if (root < intermediate) return fail(Code::Invalid, "RootCertTTL must not be less than IntermediateCertTTL");
  return {};
}

const Root* Roots::find(std::string_view fingerprint) const {
  const auto found = std::ranges::find(roots, fingerprint,
                                       [](const Root& one) -> std::string_view { return one.certificate.fingerprint; });
  return found == roots.end() ? nullptr : &*found;
}

std::string Roots::bridges_from(std::string_view fingerprint) const {
  std::string chain;
  for (const Root* root = find(fingerprint); root != nullptr && root != roots.data(); --root) {
    if (root->cross_signed.empty()) break;
    chain += root->cross_signed;
  }
  return chain;
}

Result<> Roots::add_root(const KeyPair& key, WallTime now, Succession succession, std::string_view old_key) {
  if (succession != Succession::Alone && roots.size() >= kMaxRoots) {
    return fail(Code::Refused, fmt::format("the mesh has {} roots; wait until the oldest retires at {}, or drop the "
                                           "old roots",
                                           kMaxRoots, wire::time_text(roots.front().retires_at)));
  }
  // A verifier finds an issuer by its name, so each root has another name.
  const CertificateOrder order{.kind = CertificateOrder::Kind::Root,
                               .name = fmt::format("Witan CA {:08x}", get_fixed32(auth::random_secret(4).data())),
                               .uri = "spiffe://" + trust_domain,
                               .public_key = key.public_key,
                               .now = now,
                               .lifetime = lifetimes.root};
  Root root{.name = order.name, .bits = key.bits, .longest_leaf = lifetimes.leaf};
  root.certificate = TRY(issue(order, {.private_key = key.private_key}));
  if (succession == Succession::Alone) roots.clear();
  if (!roots.empty()) {
    Root& old = roots.back();
    if (succession == Succession::CrossSigned && now < old.certificate.end) {
      root.cross_signed = TRY(issue(order, {old.certificate.pem, old_key})).pem;
    }
    // The second lifetime is for a datacenter that learns of the new root late.
    old.retires_at = {now.ms + 2 * (old.longest_leaf / milliseconds(1))};
  }
  roots.push_back(std::move(root));
  return {};
}

bool Roots::retire(WallTime now) {
  const auto stays = [now](const Root& one) { return now < one.retires_at; };
  const auto first = std::find_if(roots.begin(), roots.end() - 1, stays);
  if (first == roots.begin()) return false;
  roots.erase(roots.begin(), first)->cross_signed.clear();
  return true;
}

bool is_due(const Certificate& certificate, WallTime now) {
  const int64_t ordered_ms = certificate.begin.ms + 60'000;
  return certificate.end.ms - now.ms < (certificate.end.ms - ordered_ms) / 3;
}

void write_certificate(wire::JsonWriter& out, const Certificate& certificate) {
  out.field("pem", certificate.pem).field("fingerprint", certificate.fingerprint).field("key_id", certificate.key_id);
  out.field("serial", certificate.serial).field("begin_ms", certificate.begin.ms).field("end_ms", certificate.end.ms);
}

Certificate read_certificate(wire::Json in) {
  return {in["pem"].text(),          in["fingerprint"].text(), in["key_id"].text(), in["serial"].number<uint64_t>(),
          read_time(in["begin_ms"]), read_time(in["end_ms"])};
}

std::string encode(const Roots& roots) {
  wire::JsonWriter out;
  out.open('{').field("version", kRootsVersion).field("trust_domain", roots.trust_domain);
  out.field("leaf_ttl", roots.lifetimes.leaf).field("intermediate_ttl", roots.lifetimes.intermediate);
  out.field("root_ttl", roots.lifetimes.root).key("roots").open('[');
  for (const Root& root : roots.roots) {
    write_certificate(out.open('{').field("name", root.name).field("bits", root.bits), root.certificate);
    out.optional("cross_signed", root.cross_signed).field("longest_leaf", root.longest_leaf);
    out.optional("retires_at_ms", root.retires_at.ms).close('}');
  }
  return out.close(']').close('}').take();
}

Result<Roots> decode_roots(std::string_view value) {
  const wire::JsonDocument document(value);
  const wire::Json in = document.root();
  Roots roots{in["trust_domain"].text(),
              {in["leaf_ttl"].duration(), in["intermediate_ttl"].duration(), in["root_ttl"].duration()}};
  for (const wire::Json one : in["roots"].items()) {
    roots.roots.push_back({read_certificate(one), one["name"].text(), one["bits"].number<uint32_t>(),
                           one["cross_signed"].text(), one["longest_leaf"].duration(),
                           read_time(one["retires_at_ms"])});
  }
  const bool known = in["version"].number<uint32_t>() == kRootsVersion;
  if (known && document.check() && !roots.roots.empty() && roots.lifetimes.check()) return roots;
  return fail(Code::Corrupt,
              fmt::format("{} is unreadable; upgrade this member if a newer release wrote it", kRootsKey));
}

std::string roots_json(const Roots& roots, int64_t revision) {
  wire::JsonWriter out;
  out.open('{').field("ActiveRootID", roots.active().certificate.fingerprint).field("TrustDomain", roots.trust_domain);
  out.key("Roots").open('[');
  for (const Root& root : roots.roots) {
    const Certificate& certificate = root.certificate;
    out.open('{')
        .field("ID", certificate.fingerprint)
        .field("Name", root.name)
        .field("SerialNumber", certificate.serial);
    out.field("SigningKeyID", certificate.key_id);
    out.field("ExternalTrustDomain", roots.trust_domain.substr(0, roots.trust_domain.find('.')));
    out.field("NotBefore", wire::time_text(certificate.begin)).field("NotAfter", wire::time_text(certificate.end));
    out.field("RootCert", certificate.pem).key("IntermediateCerts");
    root.cross_signed.empty() ? out.raw("null") : out.value(wire::Texts{root.cross_signed});
    out.field("Active", &root == &roots.active()).field("PrivateKeyType", "ec");
    out.field("PrivateKeyBits", root.bits).field("CreateIndex", revision).field("ModifyIndex", revision).close('}');
  }
  return out.close(']').close('}').take();
}

}  // namespace witan::mesh
