// LocalStore: the private store of a client agent, with the services and checks of its node. It behaves as a cluster of
// one member without a log, so that the registry of a member runs on it unchanged.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "core/node/state_client.h"
#include "core/store/store.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"

namespace witan::agent {

class LocalStore final : public node::StateClient {
 public:
  explicit LocalStore(env::Loop& loop) : loop_(loop) {}

  // Applies a command at once. A lease ends after its TTL without a renewal.
  store::Reply apply(const store::Body& body);
  store::Revision revision() const { return store_.revision(); }

  uint64_t cluster_id() const override { return 0; }
  void listen(node::ChangeListener& listener) override { listener_ = &listener; }
  node::View view() const override { return {.is_leader = true}; }
  // Access control is off in the private store. The agent asks a member for the rights of its callers.
  const auth::Judge& judge() const override { return judge_; }
  void propose(const node::Caller& caller, const store::Body& body, Function<void(node::Outcome)> done) override;
  // `body` must be a Txn.
  void read(const node::Caller& caller, const store::Body& body, node::Consistency consistency, node::LongRead options,
            Function<void(node::Answer<node::Done>)> done) override;
  void sync(Function<void(node::Answer<store::Revision>)> done) override;
  void renew_lease(const node::Caller& caller, store::LeaseId id, store::LeaseKind kind,
                   Function<void(node::Answer<node::LeaseRenewal>)> done) override;
  void settled_members(Function<void(node::Answer<std::vector<node::MemberInfo>>)> done) override;

 private:
  store::Applied execute(const store::Body& body);
  // Returns the TTL in milliseconds; 0 if the lease does not exist.
  int64_t restart_lease(store::LeaseId id);
  template <class Value, class Done>
  void answer(Value value, Done done);

  env::Loop& loop_;
  store::Store store_;
  const auth::Judge judge_;
  node::ChangeListener* listener_ = nullptr;
  std::map<store::LeaseId, env::Timer> lease_ends_;
  Guard guard_;
};

}  // namespace witan::agent
