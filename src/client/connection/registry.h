// Registry: follows services of the service registry (docs/internals/formats/registry.md).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/cache.h"
#include "client/connection/instance_set.h"
#include "client/connection/table.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "services/registry/records.h"

namespace witan::client {

// Reads and holds only the followed services and their nodes. An instance never arrives before the checks that existed
// when the instance was written, and never stays after its checks. For this reason one watch covers instances, checks
// and nodes, and the entries of other registries wait until this watch has their revision. A watch has a single range,
// so it also delivers the changes of other services, which are dropped. The watch names the followed services, so that
// the client needs no right on the others.
//
// All calls and callbacks run on the loop of the Api. Callbacks must not use the registry.
class Registry {
 public:
  using FollowerId = uint64_t;

  // `api` must outlive the registry.
  explicit Registry(Api& api);
  ~Registry();
  Registry(const Registry&) = delete;
  Registry& operator=(const Registry&) = delete;

  // Calls `on_change` as soon as the service was read, which may be inside this call, and after changes of its instance
  // set. An error means that the servers refuse the read; the registry keeps trying.
  FollowerId follow(std::string_view service, Function<void(const Result<InstanceSet>&)> on_change);
  // Both require a follower that exists.
  void unfollow(FollowerId id);
  // The follower has all changes that were acknowledged before this time. Instant() before its first instance set.
  Instant confirmed(FollowerId id) const;
  Api& api() const { return api_; }

 private:
  struct Foreign;
  struct Followed;

  void on_update(CacheUpdate& update);
  void on_foreign_update(Foreign& foreign, CacheUpdate& update);
  void watch_foreign();
  void merge(Foreign& foreign);
  void restart();
  void pass_on(std::vector<TableChange> changes);
  void on_refusal(const Error& error);
  // Names the followed services in the watch, except for the denied services.
  void set_prefixes();
  // Looks for a denied service, because one such service makes the servers refuse the watch of all services.
  void on_own_refusal(const Error& error);
  // Finds out whether the client may read the service. Repeats itself while the service is denied.
  void test_right(Followed& followed);
  void on_right_tested(Followed& followed, const Result<RangeResponse>& response);

  Api& api_;
  registry::Settings settings_;
  bool watching_ = false;                                      // the watches of all prefixes of settings_ have a start
  std::map<std::string, std::unique_ptr<Followed>> services_;  // by segment
  std::map<FollowerId, std::string> followers_;                // the segment of the service
  FollowerId last_follower_ = 0;
  std::optional<Error> refusal_;
  bool unexplained_ = false;  // own_ was refused, and neither a denied service nor a change has followed
  Cache own_;                 // holds only the settings
  std::vector<std::unique_ptr<Foreign>> foreign_;
};

}  // namespace witan::client
