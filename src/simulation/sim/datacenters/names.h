// The fixed names of all worlds with two datacenters.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "foundation/base/rng.h"
#include "simulation/verify/datacenters/history.h"

namespace witan::sim::datacenters {

namespace model = verify::datacenters;
using model::Datacenter;

inline constexpr std::array kDatacenters = {Datacenter::Primary, Datacenter::Secondary};
inline std::string name_of(Datacenter datacenter) { return datacenter == Datacenter::Primary ? "dc1" : "dc2"; }

// Each right is a policy that may read the KV entries and the service with the same name.
inline constexpr std::array kRights = {"a", "b", "c"};
inline constexpr size_t kEntriesPerRight = 4;

// The services of the mesh. Each datacenter has the destination and one source.
inline constexpr const char* kDestination = "db";
inline constexpr std::array kServices = {kDestination, "web", "api"};
inline constexpr uint16_t kMeshPort = 21000;

// Tokens have numbers. The first ones belong to the proxies of kServices, the next one to the replication, and the
// others to readers. The last ones are local tokens of the secondary.
inline constexpr size_t kReplicationToken = kServices.size();
inline constexpr size_t kFirstReaderToken = kReplicationToken + 1;
inline constexpr size_t kFirstLocalToken = kFirstReaderToken + 3;
inline constexpr size_t kTokens = kFirstLocalToken + 2;
inline std::string secret_of(size_t token) { return fmt::format("5ec4e700-0000-0000-0000-{:012}", token); }
// The token of the administrator and of the agents.
inline constexpr const char* kManagementSecret = "ad000000-0000-0000-0000-000000000000";

// Requires an item.
template <class Items>
auto& pick(Rng& rng, Items& items) {
  return items[rng.below(items.size())];
}

}  // namespace witan::sim::datacenters
