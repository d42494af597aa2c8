// The requests of a client agent to a member, besides those that it forwards. docs/internals/formats/agent.md describes
// them.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "foundation/base/blob.h"
#include "foundation/base/time.h"
#include "services/registry/records.h"

namespace witan::api::consul {

inline constexpr std::string_view kReportPath = "/v1/internal/agent/report";
inline constexpr std::string_view kPublishPath = "/v1/internal/agent/publish";
inline constexpr std::string_view kLeavePath = "/v1/internal/agent/leave";
inline constexpr std::string_view kEndpointsPath = "/v1/internal/agent/endpoints";
inline constexpr std::string_view kExtractPath = "/v1/internal/agent/extract";
inline constexpr std::string_view kRightsPath = "/v1/internal/agent/rights";
inline constexpr std::string_view kTrialPath = "/v1/internal/agent/trial";
inline constexpr std::string_view kSignPath = "/v1/internal/agent/sign";
inline constexpr std::string_view kCertificatePath = "/v1/internal/agent/certificate";

// The header in which a guest shows MeshOptions::guest_secret (guests.h).
inline constexpr std::string_view kGuestSecretHeader = "x-witan-guest-secret";

// With the first header, a blocking query of an agent accepts a reference: an answer without a body, whose second
// header has the body_digest() of a compressed body that the same agent gets on another connection.
inline constexpr std::string_view kAcceptReferenceHeader = "x-witan-accept-reference";
inline constexpr std::string_view kReferenceHeader = "X-Witan-Reference";
// Returns the SHA-256 in hexadecimal. A collision would show one caller the answer of another, so SHA-1 is too weak.
std::string body_digest(std::span<const Blob> pieces);

// The requests of a server to another datacenter (docs/internals/formats/federation.md).
inline constexpr std::string_view kHelloPath = "/v1/internal/datacenter/hello";
inline constexpr std::string_view kSelectPath = "/v1/internal/datacenter/select";
inline constexpr std::string_view kReplicaPath = "/v1/internal/datacenter/replica";
inline constexpr std::string_view kIntermediatePath = "/v1/internal/datacenter/intermediate";

// The tokens of a publication, of which one must have the right on each new service.
inline constexpr size_t kMaxRegistrars = 512;

// A report renews the lease of the agent. The lease outlasts one pause, the timeout at a member that hangs, and the
// report to the next member.
inline constexpr Duration kReportInterval = milliseconds(2500);
inline constexpr Duration kReportTimeout = seconds(2);
inline constexpr Duration kAgentTtl = seconds(8);
// The member does not accept this agent: its name is taken, or its datacenter is another one.
inline constexpr unsigned kAgentRefused = 409;

// The services and checks of an agent's node: a digest for each key.
using Digests = std::map<std::string, uint64_t>;

// The digests are equal if the agent need not publish the record again. The tags of a service with
// `enable_tag_override` do not count.
uint64_t digest_of(registry::Service service);
uint64_t digest_of(const registry::Check& check);

// The secrets whose rights count for the new services of an agent: the first ones that the agent has sent, and the
// empty secret of anonymous callers.
inline registry::Texts registrar_secrets(registry::Texts sent) {
  if (sent.size() > kMaxRegistrars) sent.resize(kMaxRegistrars);
  sent.emplace_back();
  return sent;
}

}  // namespace witan::api::consul
