// The stored name of the datacenter (core G8). Each member has the name as a setting, and a member that has lost its
// settings would act as the primary datacenter dc1.
//
// Each member that was given a name stores that name as its *claim*. The cluster's name is the claim of a majority of
// the voters. So one wrong member cannot rename the cluster, a member without the setting changes nothing, and a
// restart of all members with a new name renames the cluster. The name dc1 is stored only beside other claims, so that
// a new cluster stays at revision 1, as in etcd.
#pragma once

#include <string>
#include <string_view>

#include "api/consul/context.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"

namespace witan::api::consul {

// The cluster's name if this member has another one. Otherwise empty, also if no name has a majority.
std::string contradicted_datacenter(const View& view);
// Error: Unavailable, with advice, if the name is contradicted. Clients then try another member.
Result<> check_datacenter(const View& view);

// Stores the claim of this member, at its start and after each change of the claims.
class DatacenterClaim final : private ViewObserver {
 public:
  // `context` must have a member, and must outlive this object.
  explicit DatacenterClaim(Context& context);

  void measure(env::MetricPage& page) const;

 private:
  void on_key(std::string_view key) override;
  void store();

  Context& context_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::api::consul
