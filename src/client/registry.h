// Registry: a copy of the service registry (docs/formats/registry.md), which watches keep up to date.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/function.h"
#include "base/result.h"
#include "base/time.h"
#include "client/api.h"
#include "client/cache.h"
#include "client/table.h"
#include "registry/catalog.h"

namespace witan::client {

// An instance never arrives before the checks that existed when the instance was written. For this reason one cache
// holds instances, checks and nodes, and the entries of other registries wait until this cache has their revision.
//
// All calls and callbacks run on the loop of the Api. Callbacks must not use the registry.
class Registry {
 public:
  using Instances = std::vector<registry::Instance>;
  using FollowerId = uint64_t;

  // `api` must outlive the registry.
  explicit Registry(Api& api);
  ~Registry();
  Registry(const Registry&) = delete;
  Registry& operator=(const Registry&) = delete;

  // Calls `on_change` as soon as all keys were read, which may be inside this call, and after each change that affects
  // the service. An error means that the servers refuse the read; the registry keeps trying.
  FollowerId follow(std::string_view service, Function<void(Result<Instances>)> on_change);
  void unfollow(FollowerId id) { followers_.erase(id); }

  // The followers have all changes that were acknowledged before this time. Instant() before the first view.
  Instant confirmed() const { return confirmed_; }

 private:
  struct Foreign;
  struct Follower {
    std::string service;
    Function<void(Result<Instances>)> on_change;
    bool outdated = true;
  };

  void on_update(const CacheUpdate& update);
  void rebuild(registry::Settings settings);
  void merge(Foreign& foreign);
  void apply(const std::vector<TableChange>& changes);
  void report_refusal(Cache& cache);
  void publish();

  Api& api_;
  registry::Catalog catalog_;
  bool built_ = false;
  std::set<std::string> changed_;  // segments of the services that changed since the last publish()
  std::map<FollowerId, Follower> followers_;
  FollowerId last_follower_ = 0;
  std::optional<Error> refusal_;
  Instant confirmed_;
  Cache own_;
  std::vector<std::unique_ptr<Foreign>> foreign_;
};

}  // namespace witan::client
