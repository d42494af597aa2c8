#include "services/mesh/signer.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "core/auth/cipher.h"
#include "core/auth/signing.h"

namespace witan::mesh {
namespace {

constexpr uint32_t kSignerVersion = 1;

std::string id_of_secret(const std::string& secret) {
  return absl::BytesToHexString(auth::keyed_digest(secret, "witan mesh secret id").substr(0, 8));
}

std::string sealing_key(const Secrets& secrets, std::string_view of_operator) {
  return auth::keyed_digest(secrets.of_cluster, "witan mesh signer " + std::string(of_operator));
}

}  // namespace

void Signer::seal(std::string_view private_key, const Secrets& secrets) {
  const std::string of_operator = secrets.of_operator.empty() ? "" : secrets.of_operator.front();
  secret_id = of_operator.empty() ? "" : id_of_secret(of_operator);
  sealed_key = auth::encrypt(sealing_key(secrets, of_operator), private_key);
}

Result<std::string> Signer::unseal(const Secrets& secrets) const {
  constexpr std::string_view kLastResort = "`consul connect ca rotate -force-without-cross-signing`";
  const auto secret = std::ranges::find(secrets.of_operator, secret_id, id_of_secret);
  if (!secret_id.empty() && secret == secrets.of_operator.end()) {
    return fail(Code::Refused, fmt::format("the key of the authority is encrypted with a key that this member lacks: "
                                           "start it with the right --ca-key-file, or replace the root with {}",
                                           kLastResort));
  }
  std::optional<std::string> key = auth::decrypt(sealing_key(secrets, secret_id.empty() ? "" : *secret), sealed_key);
  if (key) return std::move(*key);
  return fail(
      Code::Refused,
      fmt::format("the key of the authority belongs to another cluster; replace the root with {}", kLastResort));
}

bool Signer::needs_new_seal(const Secrets& secrets) const {
  return !secrets.of_operator.empty() && secret_id != id_of_secret(secrets.of_operator.front());
}

std::string encode(const Signer& signer) {
  wire::JsonWriter out;
  write_certificate(out.open('{').field("version", kSignerVersion).field("root", signer.root), signer.certificate);
  out.field("sealed_key", absl::Base64Escape(signer.sealed_key)).optional("secret_id", signer.secret_id);
  return out.close('}').take();
}

Result<Signer> decode_signer(std::string_view value) {
  const wire::JsonDocument document(value);
  const wire::Json in = document.root();
  Signer signer{.root = in["root"].text(), .certificate = read_certificate(in), .secret_id = in["secret_id"].text()};
  const bool known = in["version"].number<uint32_t>() == kSignerVersion;
  if (known && absl::Base64Unescape(in["sealed_key"].text(), &signer.sealed_key) && document.check()) return signer;
  return fail(Code::Corrupt,
              fmt::format("{} is unreadable; upgrade this member if a newer release wrote it", kSignerKey));
}

std::string issuer_id(const Roots& roots, const Signer& signer) {
  return fmt::format("{:x}-{}", signer.certificate.serial, wire::duration_text(roots.lifetimes.leaf));
}

Result<Leaf> issue_leaf(const LeafOrder& order, const Roots& roots, const Signer& signer, const Secrets& secrets) {
  TRY(check_service_name(order.service));
  const std::string key = TRY(signer.unseal(secrets));
  Leaf leaf{.uri = Identity{roots.trust_domain, order.datacenter, order.service}.uri(),
            .issuer = issuer_id(roots, signer)};
  if (!order.agent_hosts.empty()) {
    leaf.uri = fmt::format("spiffe://{}/agent/client/dc/{}/id/{}", roots.trust_domain, order.datacenter, order.service);
  }
  const CertificateOrder wanted{.name = order.service,
                                .uri = leaf.uri,
                                .public_key = order.public_key,
                                .now = order.now,
                                .lifetime = roots.lifetimes.leaf,
                                .hosts = order.agent_hosts};
  leaf.certificate = TRY(issue(wanted, {signer.certificate.pem, key}));
  if (signer.is_intermediate()) leaf.certificate.pem += signer.certificate.pem;
  leaf.certificate.pem += roots.bridges_from(signer.root);
  return leaf;
}

std::string encode(const Leaf& leaf) {
  wire::JsonWriter out;
  write_certificate(out.open('{').field("uri", leaf.uri).field("issuer", leaf.issuer), leaf.certificate);
  return out.close('}').take();
}

Result<Leaf> decode_leaf(std::string_view json) {
  const wire::JsonDocument document(json);
  Leaf leaf{read_certificate(document.root()), document.root()["uri"].text(), document.root()["issuer"].text()};
  if (document.check() && !leaf.certificate.pem.empty()) return leaf;
  return fail(Code::Corrupt, "the member has sent a certificate that this agent cannot read");
}

}  // namespace witan::mesh
