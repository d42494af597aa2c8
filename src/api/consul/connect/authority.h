// Authority: the certificate authority (CA) of the service mesh on one member (docs/internals/formats/mesh.md).
//
// The CA is two replicated keys. The *roots* are the trusted root certificates, which all datacenters share. The
// *signer* is the certificate and private key with which this datacenter signs the *leaves*, the certificates of
// services. The primary datacenter signs with the active root. A secondary datacenter signs with an intermediate
// certificate from the primary one. The private key is stored *sealed*: encrypted with a secret of the cluster and,
// optionally, with a key of --ca-key-file.
//
// The CA is created on first use. Each member signs leaves from its own replica. The leader also renews the
// certificates of the CA before they expire, and removes old roots.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/consul/connect/leaf_source.h"
#include "api/consul/routes.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// Errors: NotFound; Corrupt.
Result<mesh::Roots> roots_in(const View& view);

class Authority final : public LeafSource, private ViewObserver {
 public:
  // Signatures of one member, so that a new root does not stall its loop. Further orders get the error Exhausted.
  static constexpr int64_t kSignaturesPerSecond = 100;

  // `context` must have a federation, and must outlive the authority.
  explicit Authority(Context& context);

  bool has_roots() const { return roots_.has_value(); }
  // Creates the authority in the primary datacenter. If the cluster cannot keep a secret yet, creates a root without a
  // key at kCaRoot. `done` runs later.
  void create_roots(Function<void(Result<>)> done);
  // Makes a root of `key` the active one, in the draft. Requires the primary datacenter.
  Result<> rotate(Draft& draft, mesh::Roots roots, const mesh::KeyPair& key, mesh::Succession succession) const;
  // Signs the key of a secondary datacenter. The result has no key.
  Result<mesh::Signer> sign_intermediate(std::string_view datacenter, const std::string& public_key) const;

  std::string issuer() const override;
  std::unique_ptr<env::Operation> sign(Order order, Function<void(Result<mesh::Leaf>)> done) override;
  void measure(env::MetricPage& page) const;

 private:
  using Done = Function<void(Result<>)>;

  void on_key(std::string_view key) override;
  void on_replaced() override { on_key(mesh::kRootsKey); }

  mesh::Secrets secrets() const;
  bool can_sign() const;
  bool needs_maintenance() const;
  void tick();
  // Warns once if this member cannot unseal the signer's key.
  void check_key();
  // Creates or renews the roots and the signer, as needed. A call during a run shares the result of that run.
  void maintain(Done done);
  void start_maintenance();
  Result<> plan(Draft& draft) const;
  Result<> plan_first_root(Draft& draft) const;
  bool needs_intermediate() const;
  void fetch_intermediate();
  // In a secondary datacenter: waits until the roots have arrived from the primary datacenter.
  void request_roots(Done done);
  // Commits a transaction. After a success, the view has the change when `done` runs.
  void commit(discovery::Plan plan, Done done);
  void finish_maintenance(const Result<>& result);
  // Signs a leaf at once, within the rate limit.
  Result<mesh::Leaf> issue(const Order& order);

  Context& context_;
  std::optional<mesh::Roots> roots_;  // decoded from the view after each change, as is signer_
  std::optional<mesh::Signer> signer_;
  std::vector<Done> awaiting_maintenance_;  // not empty while maintain() runs
  WaitPtr intermediate_request_;
  std::vector<Done> awaiting_roots_;
  WaitPtr roots_request_;
  LastingWarning outdated_{context_.log, "mesh_authority_outdated"};
  bool lacks_key_ = false;  // this member cannot unseal the signer's key
  Instant second_begin_;
  int64_t signatures_ = 0;  // since `second_begin_`
  uint64_t leaves_ = 0;
  env::Timer timer_;
  env::Timer roots_timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
