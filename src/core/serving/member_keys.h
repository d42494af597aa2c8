// The keys that only members write (docs/internals/formats/registry.md). The APIs of etcd and ZooKeeper apply these
// rules before they propose a command. Consul's KV API needs no rule, because its root cannot overlap "/witan/".
#pragma once

#include <string_view>

namespace witan::api {

// The whole key of a KV entry follows these two prefixes, and need not begin with '/'.
inline constexpr std::string_view kAttributes = "/witan/kv";
inline constexpr std::string_view kLockDelays = "/witan/lock-delays";
inline constexpr std::string_view kSessions = "/witan/sessions/";
inline constexpr std::string_view kHeartbeats = "/witan/heartbeats/";
inline constexpr std::string_view kCaRoot = "/witan/ca-root";
inline constexpr std::string_view kMesh = "/witan/mesh/";
inline constexpr std::string_view kPreparedQueries = "/witan/queries/";
inline constexpr std::string_view kDatacenterClaims = "/witan/datacenter/";

// False for the state of Consul's locks, for the mesh and for prepared queries. The other keys of members are written
// again or make a check critical.
constexpr bool client_may_delete(std::string_view key) {
  return !key.starts_with(kAttributes) && !key.starts_with(kLockDelays) && !key.starts_with(kSessions) &&
         !key.starts_with(kMesh) && !key.starts_with(kPreparedQueries);
}

constexpr bool client_may_write(std::string_view key) {
  return client_may_delete(key) && !key.starts_with(kHeartbeats) && !key.starts_with("/witan/checkers/") &&
         !key.starts_with(kDatacenterClaims) && key != kCaRoot;
}

}  // namespace witan::api
