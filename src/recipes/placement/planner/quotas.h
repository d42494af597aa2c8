// Quotas: how many replicas each host gets, and how many replicas of one partition each zone gets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "recipes/placement/layout.h"

namespace witan::placement::planner {

// A host's claim to a share.
struct Claim {
  uint32_t weight = 1;  // at least 1
  uint32_t limit = 0;   // the share is not larger
};

// A host's exact share, rounded both ways. Both numbers count as even, so that the planner can save moves.
struct Quota {
  uint32_t low = 0;
  uint32_t high = 0;      // low or low + 1
  uint32_t fraction = 0;  // share - low, in units of 2^-32
};

struct Zone {
  std::vector<HostIndex> hosts;
  // The bounds for the replicas of one partition. high <= low + 1, and high <= hosts.size().
  uint32_t low = 0;
  uint32_t high = 0;
};

struct ReplicaQuotas {
  std::vector<Quota> quotas;  // by host
  std::vector<Zone> zones;
  uint64_t total = 0;  // the most replicas that the hard constraints allow
};

// Divides `total` by weight. The limits must add up to at least `total`.
std::vector<Quota> divide(std::span<const Claim> claims, uint64_t total);

// Returns bounds that a layout with `total` replicas can meet, with rows that differ in length by at most one.
// Each limit is from 1 to `partitions`. Each host is in exactly one of the `zones`.
ReplicaQuotas divide_replicas(std::span<const Claim> claims, std::vector<Zone> zones, size_t partitions,
                              size_t replicas);

}  // namespace witan::placement::planner
