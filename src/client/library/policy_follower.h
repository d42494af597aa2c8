// PolicyFollower: applies the guard and the cache file of a Service between the registry and the views.
#pragma once

#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/guarded_service.h"
#include "client/library/instance_cache.h"
#include "witan/registry.h"

namespace witan::library {

// The checked guard, cache file and weights of ServiceOptions.
struct FollowPolicy {
  std::optional<registry::GuardRule> guard{};
  std::optional<InstanceCache> cache{};
  std::optional<client::InstanceSet> cached{};  // the instances at the start
  bool weighted = false;
};

// For `witan services --follow`, which reads and writes its file itself.
Service follow_with(const Registry& source, std::string name, FollowPolicy policy);
// The instances of the latest view. Errors: Unavailable until a server has answered; the refusal of the servers.
Result<client::InstanceSet> confirmed_instances(const Service& service);

// Lives on the loop of the Api.
class PolicyFollower {
 public:
  using OnChange = Function<void(const Result<client::InstanceSet>&)>;

  PolicyFollower(client::Api& api, std::string service, FollowPolicy policy, OnChange on_change);

  // The callback for client::Registry::follow().
  void update(const Result<client::InstanceSet>& listed);

 private:
  // Passes the instances of guarded_ on, stores them, and reports a guard that has begun.
  void publish();
  // Reports a new problem of the cache file, and repeats a failed write. Runs every few seconds.
  void review_cache();

  client::Api& api_;
  const std::string service_;
  const std::optional<registry::GuardRule> rule_;
  const std::optional<InstanceCache> cache_;
  OnChange on_change_;
  client::GuardedService guarded_;
  std::optional<Error> refusal_;  // the last update
  bool was_keeping_ = false;
  std::string reported_problem_;
  env::Timer review_;
};

}  // namespace witan::library
