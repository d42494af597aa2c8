// Cache: a copy of keys in the memory of this program. Reads take microseconds and work while no server answers.
//
//   witan::Cache config(client, "/config/");
//   if (auto ready = config.wait_for(0, 5s); !ready) complain(ready.error().message);
//   if (auto limit = config.get("/config/limit")) use(limit->value);
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class CacheState;
}

// All keys that start with a prefix, as they were together at one revision. A cache follows the changes of the cluster
// within milliseconds. While no server answers, it keeps its last state, and its age grows.
class WITAN_API Cache {
 public:
  // Begins to read the keys, and returns at once. Each read of the cache fails with Unavailable until it has them all.
  //
  // `on_changes`, if set, is first called with all keys that exist, and then with each later change once, in order. If
  // the cluster has compacted changes that the cache has missed, or if `on_changes` has fallen far behind, the next
  // call has only the difference. Its deletions have the revision at which they were noticed.
  Cache(const Client& client, std::string prefix, Callable<void(const Changes&)> on_changes = {});

  // Errors: NotFound if the key does not exist; Invalid if it does not start with the prefix of the cache.
  Result<Entry> get(std::string_view key) const;
  // Returns the keys that start with `prefix`, all at one revision; without a prefix, all keys of the cache.
  Result<Listing> list(std::string_view prefix = {}) const;

  // The cache has all changes up to this revision; 0 before it was read for the first time. Falls only if the cluster
  // was restored to an older state.
  Revision revision() const;
  // The cache has all changes that were acknowledged before this span of time. A few seconds while servers answer.
  std::chrono::nanoseconds age() const;

  // Waits until the cache has all changes up to `revision`, such as the result of Client::put(); 0: until it was read
  // for the first time. Errors: Timeout if the wait ended; others if servers refuse to let this client read the keys.
  Result<> wait_for(Revision revision, const Wait& wait) const;
  // The same without a waiting thread: calls `done` once, unless the result is destroyed before.
  [[nodiscard]] Watch on_revision(Revision revision, Callback<void> done) const;

 private:
  std::shared_ptr<library::CacheState> state_;
};

}  // namespace witan
