// GuardedService: the instances of a service as a caller uses them: those of the registry, those that a guard keeps,
// and those of a cache file until the registry has answered.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/connection/instance_set.h"
#include "foundation/base/function.h"
#include "foundation/env/timer.h"
#include "services/registry/guard.h"

namespace witan::client {

// Returns the instance set of a cache file.
InstanceSet cached_instances(const std::vector<InstanceEntry>& entries);

// All calls and callbacks run on the loop.
class GuardedService {
 public:
  // Without a rule, nothing is kept. `on_change` runs in update() and at the end of the guard's time.
  GuardedService(env::Loop& loop, std::optional<registry::GuardRule> rule, InstanceSet cached, Task on_change);

  // Takes each instance set that Registry::follow() delivers. Compares all instances, which takes linear time.
  void update(const InstanceSet& listed);

  // A later state of `cached`, as a Picker requires. A kept instance is usable, and has InstanceEntry::kept_until_ms.
  const InstanceSet& shown() const { return shown_; }
  size_t kept() const { return guard_.kept(); }

 private:
  // Tells the guard about an instance that differs between listed_ and `next`.
  void judge(const std::string& path, const InstanceSet& next);
  // Brings the kept instances of shown_ up to date, and calls on_change_.
  void settle();

  env::Loop& loop_;
  const std::optional<registry::GuardRule> rule_;
  Task on_change_;
  registry::InstanceGuard guard_;
  InstanceSet listed_;     // the last one of the registry
  bool is_cached_ = true;  // listed_ is still that of the file
  InstanceSet shown_;
  std::set<std::string> kept_;  // the paths in which shown_ differs from listed_
  env::Timer timer_;
};

}  // namespace witan::client
