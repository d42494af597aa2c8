// DefinitionWatch: follows the definition of a placement for a program that takes part in it.
#pragma once

#include <optional>

#include "client/connection/api.h"
#include "client/connection/cache.h"
#include "foundation/base/function.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Calls `on_change` with the definition and with each later one that continues it; others are ignored. An error is the
// last call: the first definition is absent or unreadable, the placement was removed, or the servers refuse the key.
// The callback runs on the loop of the Api, and must not destroy the watch.
class DefinitionWatch {
 public:
  // `api` must outlive the watch.
  DefinitionWatch(client::Api& api, Keys keys, Function<void(const Result<Definition>&)> on_change);

 private:
  void on_update(const client::CacheUpdate& update);
  void end(const Error& error);

  client::Api& api_;
  const Keys keys_;
  Function<void(const Result<Definition>&)> on_change_;
  std::optional<Definition> known_;
  Revision created_ = 0;   // of the key
  uint64_t restores_ = 0;  // Api::restores() when the key was last seen
  bool ended_ = false;
  client::Cache cache_;
};

}  // namespace witan::placement
