// The service registry: servers register their instances, and callers pick a healthy instance for each request.
//
//   witan::Registration self(session, "web", {.address = "10.0.0.5", .port = 8080}, witan::Probe::tcp());
//
//   witan::Service web(witan::Registry(client), "web");
//   if (auto ready = web.next({}, 5s); !ready) complain(ready.error().message);
//   if (auto pick = web.pick(); pick && !send(pick->endpoint())) web.report_failure(*pick);
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

namespace library {
struct RegistrationState;
struct RegistryAccess;
struct RegistryState;
class ServiceState;
}  // namespace library

enum class Health : uint8_t { Passing, Warning, Critical };  // only Critical keeps requests away

// One instance of a service. Node and id identify the instance; their case does not count.
struct WITAN_API Instance {
  std::string address = {};  // an IP address or a host name
  uint16_t port = 0;
  std::string zone = {};
  std::vector<std::string> tags = {};
  std::map<std::string, std::string> meta = {};
  std::string node = {};            // default: named after the address; with "SERVICE@" if the rights need that
  std::string id = {};              // default: "<service>-<port>"
  Health health = Health::Passing;  // in a view: the worst status of the checks of the instance and of its node
  // The share of the picks with ServiceOptions::weighted; at least 1. DNS and Consul's API show the weight, too. In a
  // view, an instance with a warning has the weight 1, as in Consul.
  uint16_t weight = 1;

  std::string endpoint() const;  // "10.0.0.5:8080", "[::1]:8080"
  friend bool operator==(const Instance&, const Instance&) = default;
};

// A health check that a member of the cluster runs. The instance is critical until the first probe succeeds.
struct Probe {
  enum class Kind : uint8_t { None, Http, Tcp, Grpc };
  using Duration = std::chrono::nanoseconds;
  static constexpr Duration kInterval = std::chrono::seconds(10);

  // `target` is a URL, or a path at the endpoint of the instance, such as "/health".
  static Probe http(std::string target, Duration every = kInterval) { return {Kind::Http, std::move(target), every}; }
  static Probe tcp(Duration every = kInterval) { return {Kind::Tcp, {}, every}; }
  static Probe grpc(Duration every = kInterval) { return {Kind::Grpc, {}, every}; }

  Kind kind = Kind::None;
  std::string target = {};        // follows the endpoint of the instance if it is empty or starts with '/'
  Duration interval = kInterval;  // one second at least
  Duration timeout = std::chrono::seconds(10);
  bool tls = false;
};

// Keeps an instance in the registry as long as this object or a copy exists. The instance vanishes when the session
// loses its lease, and is registered again under the next lease.
class WITAN_API Registration {
 public:
  // Registers the instance and its checks in one transaction, in the background. Replaces an instance of the service
  // with the same node and id. If a later instance replaces this one, this object leaves the later instance alone.
  //
  // To change the metadata, tags or zone, assign a new Registration of the same session. Callers see no gap, and an
  // unchanged probe keeps its result.
  Registration(const Session& session, const std::string& service, const Instance& instance, const Probe& probe = {});

  // Replaces Instance::health in the background. `note` tells operators the reason. With a probe, the worse of both
  // results counts.
  void set_health(Health health, std::string note = {}) const;

  // Waits until the cluster has the instance with its latest health. Errors: Invalid for wrong arguments of the
  // constructor; Exists if the health was not written because a later instance has replaced this one. After any other
  // error, the attempts continue in the background.
  Result<> confirm() const;

 private:
  std::shared_ptr<library::RegistrationState> state_;
};

// Holds the services that Service objects follow, with one watch. Use one Registry for all Service objects.
class WITAN_API Registry {
 public:
  explicit Registry(const Client& client);

 private:
  friend class Service;
  friend struct library::RegistryAccess;
  std::shared_ptr<library::RegistryState> state_;
};

struct ServiceView {
  uint64_t number = 0;              // counts the views of one Service object; 0: no view is known yet
  std::vector<Instance> instances;  // also the critical instances; in the order of node and id
};

enum class Balance : uint8_t {
  RoundRobin,
  RandomOfTwo,  // draws two instances, and takes the instance with fewer Pick objects
};

// If more than `share_percent` of the usable instances expire or vanish within `window`, they stay in the view for
// `limit`, with their last usable health. A deregistration, maintenance and a failed check act at once, unless the
// check is a member's probe that cannot reach the machine. An instance with the tag "primary", "master", "leader" or
// "active" is never kept; use no guard for other services that name a leader (docs/learn/guard.md).
struct ServiceGuard {
  int share_percent = 50;                                      // 0 to 99
  std::chrono::nanoseconds limit = std::chrono::minutes(5);    // 1 s to 24 h
  std::chrono::nanoseconds window = std::chrono::seconds(30);  // likewise; should cover the TTL of the instances
};

struct ServiceOptions {
  Balance balance = Balance::RoundRobin;
  std::string zone = {};  // if set, other zones are used only while this zone has no usable instance
  std::chrono::nanoseconds quarantine = std::chrono::seconds(10);  // see Service::report_failure()
  std::optional<ServiceGuard> guard = {};  // with a wrong guard, next() and pick() fail with Invalid
  // Gets the usable instances after each change. The constructor reads the file, whose instances are the first view
  // until a server answers. A file that cannot be used is reported and replaced. Each service needs a file of its own.
  std::string cache_file = {};
  bool weighted = false;  // all ways of picking follow the weights of the instances
};

// How the latest view differs from the registry. watch_troubles() also reports a guard that begins, and
// `cache_problem`.
struct ServiceCondition {
  std::vector<Instance> kept;  // only the guard keeps these instances in the view
  bool from_cache = false;     // no server has answered yet
  std::string cache_problem;   // why the cache file was not read, or is not up to date
};

// The instance for one request. Keep the object until the request ends, because Balance::RandomOfTwo counts it as load.
class Pick : public Instance {
 private:
  friend class library::ServiceState;
  Pick(Instance instance, std::shared_ptr<const void> load) : Instance(std::move(instance)), load_(std::move(load)) {}

  std::shared_ptr<const void> load_;
};

// Follows the instances of one service. All functions use the last known view, also while no server answers.
class WITAN_API Service {
 public:
  Service(const Registry& source, std::string name, ServiceOptions options = {});
  // A service that fails over, usually to the same service in the registries of other datacenters. pick() uses the
  // first of this service and of `fallbacks` that has an instance which is neither critical nor reported as failed.
  // next(), view() and age() describe only `source`.
  Service(const Registry& source, std::string name, ServiceOptions options, const std::vector<Service>& fallbacks);

  // Waits until the latest view differs from `known`, and returns the latest view. Begin with an empty ServiceView.
  // Errors: Timeout if the wait ended; others if the servers refuse to let this client read the registry.
  Result<ServiceView> next(const ServiceView& known, const Wait& wait) const;
  // The same without a waiting thread: calls `done` once, unless the result is destroyed before.
  [[nodiscard]] Watch on_next(const ServiceView& known, Callback<ServiceView> done) const;
  // Copies all instances on the calling thread, as next() does.
  ServiceView view() const;
  // The view has all changes that were acknowledged before this span of time. A few seconds while servers answer.
  std::chrono::nanoseconds age() const;
  ServiceCondition condition() const;

  // Returns an instance that is not critical, at once. Errors: Unavailable before the first view; NotFound if there is
  // no such instance.
  Result<Pick> pick() const;
  // The same by consistent hashing: all programs with the same usable instances get the same instance for `key`.
  // Takes time in proportion to the number of instances.
  Result<Pick> pick(std::string_view key) const;
  // Leaves the instance out for ServiceOptions::quarantine, unless all other instances are left out, too.
  void report_failure(const Instance& instance) const;

 private:
  friend struct library::RegistryAccess;
  explicit Service(std::shared_ptr<library::ServiceState> state) : state_(std::move(state)) {}

  std::shared_ptr<library::ServiceState> state_;
};

}  // namespace witan
