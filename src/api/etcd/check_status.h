// CheckStatusFilter: reduces the health checks in a response to their status, for a caller who may read only that
// (core/auth/check_status.h). Keys, revisions and counts stay, so that pages and watches work as for other keys.
#pragma once

#include <string_view>

#include "core/auth/rights.h"
#include "core/node/caller.h"
#include "core/store/command.h"

namespace witan::api::etcd {

class CheckStatusFilter {
 public:
  // Changes nothing.
  CheckStatusFilter() = default;
  // Lets the store accept the caller's ranges of checks. Each result of that read must pass through the filter.
  CheckStatusFilter(auth::RightsPtr rights, node::Caller& caller);

  // True for the key of a check that `rights` do not allow to read as a whole.
  static bool hides(const auth::Rights& rights, std::string_view key);
  // Returns the version with only the status in its value; null for null.
  static store::VersionRef status_of(std::string_view key, const store::VersionRef& version);

  // True if the read concerns checks, and reveals their values only through its result. A comparison or an order of
  // values would reveal them in another way.
  static bool applies_to(const store::Range& range);
  static bool applies_to(const store::Txn& txn);

  void apply(store::RangeResult& result) const;
  void apply(store::TxnResult& result) const;

 private:
  auth::RightsPtr rights_;
};

}  // namespace witan::api::etcd
