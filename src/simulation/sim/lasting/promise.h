// The times that docs/operate/lasting-faults.md promises to each kind of client, at the default election
// timeout.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/sim/lasting/faults.h"

namespace witan::sim::lasting {

enum class ClientKind : uint8_t { Etcd, ZooKeeper, Consul, Library, Agent };
inline constexpr std::array kClientKinds = {ClientKind::Etcd, ClientKind::ZooKeeper, ClientKind::Consul,
                                            ClientKind::Library, ClientKind::Agent};
std::string_view name_of(ClientKind kind);

// The simulated clients of etcd and Consul leave a member that has been silent for this time.
inline constexpr Duration kOwnTimeout = seconds(10);

struct Promise {
  Duration session{};  // the shortest session that survives
  Duration pause{};    // of a client that writes
  Duration stale{};    // of a client that only watches
};

// `victims` has the faults of each faulty member.
Promise promise_to(ClientKind client, size_t voters, std::span<const std::vector<Fault>> victims);

}  // namespace witan::sim::lasting
