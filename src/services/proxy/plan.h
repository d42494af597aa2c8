// Plan: the ports of one proxy, from its registration or from flags; and the other answers of the API that it reads. No
// I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/wire/json.h"

namespace witan::proxy {

struct UpstreamPlan {
  std::string name;
  bool is_query = false;
  std::string datacenter;  // empty: the own one
  env::Address listen;
  Duration connect_timeout = seconds(2);  // for each instance, with the handshake

  std::string text() const;  // for the log: "db", "query db in dc2"
  friend bool operator==(const UpstreamPlan&, const UpstreamPlan&) = default;
};

// The settings that a registration, service-defaults and proxy-defaults may have. 0: not set.
struct Limits {
  Duration local_connect_timeout{};
  uint32_t max_inbound_connections = 0;

  // Reads an object with the field local_connect_timeout_ms or max_inbound_connections, in any case.
  static Limits read(wire::Json in);
  Limits or_else(const Limits& defaults) const;
};

struct Plan {
  std::string service;                 // the proxy has the identity of this service
  std::optional<env::Address> listen;  // for other proxies; none: the proxy has no port
  env::Address local;                  // of the service; the port 0: the service takes no connections
  Limits limits;
  std::vector<UpstreamPlan> upstreams;
};

// Errors of all functions: Invalid.

// Parses [query:|service:]NAME[@DATACENTER]:[HOST:]PORT.
Result<UpstreamPlan> parse_upstream(std::string_view text);
// Reads the answer of /v1/agent/service/<id>.
Result<Plan> read_plan(std::string_view json);
// Finds the id of the proxy for an instance in the answer of /v1/agent/services.
Result<std::string> find_sidecar(std::string_view json, std::string_view instance);

// An instance that takes connections of the mesh.
struct Target {
  env::Address address;
  std::string service;  // the certificate of the instance must have these two names
  std::string datacenter;
};
// Reads the instances that are not critical from the answer of /v1/health/connect or of a query. An instance with the
// tagged address "wan" is reached there if it is not in `own_datacenter`.
Result<std::vector<Target>> read_targets(std::string_view json, const UpstreamPlan& upstream,
                                         std::string_view own_datacenter);

}  // namespace witan::proxy
