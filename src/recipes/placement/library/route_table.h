// RouterState: the table of a router, which the loop updates and any thread reads.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/library/engine.h"
#include "client/library/watch_state.h"
#include "recipes/placement/routes.h"
#include "witan/router.h"
#include "witan/wait.h"

namespace witan::library {

// All functions may be called from any thread. The errors are those of witan::Router.
class RouteTable {
 public:
  Result<uint32_t> partitions(const Wait& wait);
  // Waits until a replica serves the partition in `worst` or an earlier state. The result is empty if the wait ends
  // first. An empty `worst` means the first state, and none means all states.
  Result<std::vector<Route>> routes(int partition, std::optional<std::string_view> worst, const Wait& wait);

  // The changes since the last call of a subscriber's callback.
  struct Subscriber {
    SharedCallback<std::vector<int>> callback;
    Cancelled cancelled;
    std::set<placement::PartitionId> changed{};
    bool all = true;
    bool queued = false;
  };

 private:
  friend class RouterState;
  friend class RouteFeed;

  Result<const placement::Definition*> definition() const;  // requires mutex_

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::unique_ptr<placement::Routes> routes_;  // null until a server has answered
  std::optional<Error> refusal_;
  std::string obstacle_ = "no server has answered";  // why routes_ is null, without a refusal_
  std::vector<std::shared_ptr<Subscriber>> subscribers_;
};

class RouteFeed;

class RouterState {
 public:
  RouterState(const std::shared_ptr<Engine>& engine, const std::string& name);
  ~RouterState();

  // Errors: Engine::refusal(); Invalid for a wrong name.
  Result<std::shared_ptr<RouteTable>> table() const;
  Engine& engine() const { return *engine_; }
  // Requires that table() has no error.
  const std::string& name() const { return keys_->name(); }
  Watch subscribe(Callback<std::vector<int>> on_change);
  // Rises with each call, so that calls go to the replicas in turn.
  uint64_t next_turn() { return turn_++; }

 private:
  const std::shared_ptr<Engine> engine_;
  const Result<placement::Keys> keys_;
  const std::shared_ptr<RouteTable> table_ = std::make_shared<RouteTable>();
  std::unique_ptr<OnLoop<RouteFeed>> feed_;  // null after an error of table()
  std::atomic<uint64_t> turn_ = 0;
};

}  // namespace witan::library
