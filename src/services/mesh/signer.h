// Signer: the certificate and the encrypted key with which one datacenter signs (docs/internals/formats/mesh.md). The
// primary datacenter signs with the active root, and each other one with an intermediate certificate.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include <vector>
#include "services/mesh/identity.h"
#include "services/mesh/roots.h"

namespace witan::mesh {

inline constexpr std::string_view kSignerKey = "/witan/mesh/signer";

// The private key is stored in a replicated key, so it is encrypted (*sealed*). The encryption key is derived from a
// secret of the cluster, and from the operator's secret (--ca-key-file) if there is one.
struct Secrets {
  std::string_view of_cluster;               // auth::Settings::sealing_secret; not empty
  std::span<const std::string> of_operator;  // the first encrypts, and each can decrypt; may be empty
};

struct Signer {
  std::string root;  // the fingerprint of the root at the end of the chain
  Certificate certificate;
  std::string sealed_key;
  std::string secret_id;  // identifies the operator's secret for `sealed_key`; empty: none was used

  bool is_intermediate() const { return certificate.fingerprint != root; }
  void seal(std::string_view private_key, const Secrets& secrets);
  // Returns the private key. Error: Refused, with the next step.
  Result<std::string> unseal(const Secrets& secrets) const;
  // True if seal() would use another secret of the operator.
  bool needs_new_seal(const Secrets& secrets) const;
};

std::string encode(const Signer& signer);
// Error: Corrupt.
Result<Signer> decode_signer(std::string_view value);

// The certificate of a service.
struct Leaf {
  Certificate certificate;  // `pem` also has the chain
  std::string uri;
  std::string issuer;  // the value of issuer_id()
};

// Changes with the signing certificate or the lifetime of leaves, so that leaves are then replaced before they expire.
std::string issuer_id(const Roots& roots, const Signer& signer);

struct LeafOrder {
  std::string datacenter;
  std::string service;
  std::string public_key;
  WallTime now;
  // Not empty: the certificate is for the HTTPS port of a client agent, and `service` is its node.
  std::vector<std::string> agent_hosts{};
};
// Errors: those of check_service_name(), Signer::unseal() and issue().
Result<Leaf> issue_leaf(const LeafOrder& order, const Roots& roots, const Signer& signer, const Secrets& secrets);

std::string encode(const Leaf& leaf);
// Error: Corrupt.
Result<Leaf> decode_leaf(std::string_view json);

}  // namespace witan::mesh
