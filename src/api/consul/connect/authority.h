// Authority: the certificate authority of the mesh on one member. Each member signs, with the key from the tree. The
// leader also replaces certificates of the authority before they expire, and removes old roots.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/consul/connect/leaf_source.h"
#include "api/consul/routes.h"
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
  bool needs_work() const;
  void tick();
  void check_key();
  // Brings the keys of the authority up to date. One run serves all callers.
  void maintain(Done done);
  void store_secret();
  Result<> plan(Draft& draft) const;
  Result<> plan_first_root(Draft& draft) const;
  bool needs_intermediate() const;
  void fetch_intermediate();
  void request_roots(Done done);
  void commit(discovery::Plan plan, Done done);
  void finish(const Result<>& result);
  Result<mesh::Leaf> issue(const Order& order);

  Context& context_;
  std::optional<mesh::Roots> roots_;  // these two follow the view
  std::optional<mesh::Signer> signer_;
  std::vector<Done> waiting_;  // for maintain(); not empty while it runs
  WaitPtr request_;            // of maintain()
  std::vector<Done> awaiting_roots_;
  WaitPtr roots_request_;
  std::string problem_;  // the last one that was logged
  bool lacks_key_ = false;
  Instant second_begin_;
  int64_t signatures_ = 0;  // since `second_begin_`
  uint64_t leaves_ = 0;
  env::Timer timer_;
  env::Timer roots_timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
