// RecipeReader: reads the keys of queues, placements and configurations through etcd's API, and judges them.
#pragma once

#include <string>

#include "foundation/base/result.h"
#include "services/inventory/recipe_state.h"
#include "witan/client.h"

namespace witan::cli {

class RecipeReader {
 public:
  // `client` must outlive the reader. Blocks while it asks for the quotas.
  RecipeReader(const Client& client, inventory::RecipeKind kind);

  // Errors: those of scan_prefix().
  Result<inventory::Summary> read(const std::string& name);
  // True if a server has sent keys without their times, as etcd and release 0.4 do.
  bool lacks_times() const { return lacks_times_; }

 private:
  const Client& client_;
  const inventory::RecipeKind kind_;
  inventory::ClusterFacts cluster_;
  bool lacks_times_ = false;
};

}  // namespace witan::cli
