// ServicePolicy: lets a caller outlive a registry that is wrong or gone, and pick by weight (docs/learn/guard.md).
//
//   auto web = witan::follow_service(registry, "web", {}, {.guard = witan::ServiceGuard(), .cache_file = "web.json"});
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "witan/export.h"
#include "witan/registry.h"
#include "witan/result.h"

namespace witan {

// If more than `share_percent` of the usable instances expire or vanish within `window`, they stay in the view for
// `limit`, with their last usable health. A deregistration, maintenance and a failed check act at once, unless the
// check is a member's probe that cannot reach the machine. An instance with the tag "primary", "master", "leader" or
// "active" is never kept; use no guard for other services that name a leader.
struct ServiceGuard {
  int share_percent = 50;                                      // 0 to 99
  std::chrono::nanoseconds limit = std::chrono::minutes(5);    // 1 s to 24 h
  std::chrono::nanoseconds window = std::chrono::seconds(30);  // likewise; should cover the TTL of the instances
};

struct ServicePolicy {
  std::optional<ServiceGuard> guard{};
  // Gets the usable instances after each change. At the start, its instances are the first view, until a server
  // answers. A file that cannot be used is reported and replaced. Each service needs a file of its own.
  std::string cache_file{};
  bool weighted = false;  // all ways of picking follow the weights of the instances
};

// As the constructors of Service. Reads the cache file before it returns. Errors: Invalid for a wrong guard.
WITAN_API Result<Service> follow_service(const Registry& source, std::string name, ServiceOptions options,
                                         const ServicePolicy& policy, const std::vector<Service>& fallbacks = {});

// How the latest view differs from the registry. watch_troubles() also reports a guard that begins, and
// `cache_problem`.
struct ServiceCondition {
  std::vector<Instance> kept;  // only the guard keeps these instances in the view
  bool from_cache = false;     // no server has answered yet
  std::string cache_problem;   // why the cache file was not read, or is not up to date
};
WITAN_API ServiceCondition condition_of(const Service& service);

// As the constructor of Registration, whose instances have the weight 1. DNS and Consul's API show the weight, too. An
// instance with a warning has the weight 1, as in Consul. confirm() fails with Invalid for the weight 0.
[[nodiscard]] WITAN_API Registration register_with_weight(const Session& session, const std::string& service,
                                                          const Instance& instance, uint16_t weight,
                                                          const Probe& probe = {});

}  // namespace witan
