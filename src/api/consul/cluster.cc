// The endpoints that describe the cluster, and the endpoints of the features that are switched off.
#include <absl/time/time.h>

#include "api/consul/operators/pool.h"
#include "api/consul/routes.h"
#include "base/certificate.h"
#include "base/json.h"
#include "discovery/registration.h"

namespace witan::api::consul {
namespace {

Result<Reply> status_leader(const Request&, const View& view) { return json_reply(json_string(leader_address(view))); }

Result<Reply> status_peers(const Request&, const View& view) {
  wire::Texts peers;
  for (const registry::Member& member : view.membership().members) peers.push_back(member.address.text());
  return json_reply(wire::JsonWriter().value(peers).take());
}

std::string time_text(WallTime time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(time.ms), absl::UTCTimeZone());
}

// ---- The root certificate. Test harnesses wait for one before they use a server.

Result<Reply> create_ca_root(const Request&, Draft& draft) {
  if (draft.get(kCaRoot)) return empty_reply();
  const std::string cluster = uuid_text(draft.view().membership().cluster_id, draft.rng().next());
  const WallTime from{draft.now().ms - 60'000};
  const WallTime until{from.ms + std::chrono::days(3650) / milliseconds(1)};
  const RootCertificate root = TRY(make_root_certificate("Witan CA", "spiffe://" + cluster + ".consul", from, until));
  wire::JsonWriter out;
  out.open('{')
      .field("ActiveRootID", root.fingerprint)
      .field("TrustDomain", cluster + ".consul")
      .key("Roots")
      .open('[');
  out.open('{').field("ID", root.fingerprint).field("Name", "Witan CA").field("SerialNumber", 1);
  out.field("SigningKeyID", root.key_id).field("ExternalTrustDomain", cluster).field("NotBefore", time_text(from));
  out.field("NotAfter", time_text(until)).field("RootCert", root.pem).key("IntermediateCerts").raw("null");
  out.field("Active", true).field("PrivateKeyType", "ec").field("PrivateKeyBits", 256);
  draft.put(kCaRoot, out.close('}').close(']').close('}').take());
  return empty_reply();
}

Result<Reply> ca_roots(const Request& request, const View& view) {
  const Cell stored = cell_of(view.find(kCaRoot));
  const wire::JsonDocument document(stored.value);
  std::string pem;
  for (const wire::Json root : document.root()["Roots"].items()) pem += root["RootCert"].text();
  if (pem.empty()) return fail(Code::Corrupt, fmt::format("{} has no certificate; delete the key to get one", kCaRoot));
  if (request.target.get("pem") != "true") return json_reply(std::string(stored.value.view()));
  return Reply{.content_type = "application/pem-certificate-chain", .head = pem};
}

Scope ca_scope(const Request&, const View&) {
  return {store::KeyRange::single(topic_of(kCaRoot)), std::string(kCaRoot)};
}

// ---- Features that are switched off

Result<Reply> no_coordinates(const Request&, const View&) { return text_reply(401, "Coordinate support disabled"); }
Result<Reply> no_mesh(const Request&, const View&) {
  return text_reply(500, "Connect must be enabled in order to use this endpoint");
}
Result<Reply> no_peering(const Request&, const View&) {
  return text_reply(500, "peering must be enabled to use this endpoint");
}
// Consul cannot switch these features off, but an operator can block their endpoints.
Result<Reply> blocked_endpoint(const Request&, const View&) {
  return text_reply(403, "Endpoint is blocked by agent configuration");
}
constexpr Route kClusterRoutes[] = {
    {"GET", "/v1/status/leader", status_leader},
    {"GET", "/v1/status/peers", status_peers},
    {"GET", "/v1/connect/ca/roots", ca_roots, ca_scope, create_ca_root},
    {"GET", "/v1/agent/connect/ca/roots", ca_roots, ca_scope, create_ca_root},
    {"*", "/v1/coordinate/", no_coordinates},
    {"*", "/v1/connect/", no_mesh},
    {"*", "/v1/agent/connect/", no_mesh},
    {"*", "/v1/discovery-chain/", no_mesh},
    {"*", "/v1/peering/", no_peering},
    {"*", "/v1/peerings", no_peering},
    {"*", "/v1/agent/monitor", blocked_endpoint},
    {"*", "/v1/agent/host", blocked_endpoint},
    {"*", "/v1/agent/metrics/stream", blocked_endpoint},
    {"*", "/v1/config", blocked_endpoint},
    {"*", "/v1/config/", blocked_endpoint},
    // An agent answers itself, because its connection to a member reaches the internal routes.
    {.method = "*", .path = "/v1/internal/", .read = blocked_endpoint, .local = true},
    {"*", "/v1/operator/", blocked_endpoint},
    {"*", "/v1/query", blocked_endpoint},
    {"*", "/v1/query/", blocked_endpoint},
};

}  // namespace

std::span<const Route> cluster_routes() { return kClusterRoutes; }

}  // namespace witan::api::consul
