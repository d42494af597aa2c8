// All partitions have the same constraints, so the numbers of replicas can be computed before any replica is placed:
// a layout exists for all numbers whose average per partition meets the constraints.
//
// The shares rise with a common level: a host gets level * weight, up to its limit, and the sum of a zone stays within
// the zone's bounds. A bisection finds the level at which the shares add up to the total. A zone that is held at a
// bound then divides this bound among its hosts. The arithmetic is fixed-point, so that all compilers agree.
#include "recipes/placement/planner/quotas.h"

#include <algorithm>
#include <utility>

#include <absl/numeric/int128.h>

#include "foundation/base/check.h"

namespace witan::placement::planner {
namespace {

// The smallest step of the level changes the sum of all shares by less than one replica, because the weights add up to
// less than 2^40.
constexpr int kFractionBits = 40;
using Fixed = absl::uint128;

Fixed to_fixed(uint64_t number) { return Fixed(number) << kFractionBits; }

Fixed share_at(Fixed level, Claim claim) { return std::min(level * claim.weight, to_fixed(claim.limit)); }

// Returns the lowest level above 0 with sum_at(level) >= total.
template <typename Sum>
Fixed find_level(uint64_t total, const Sum& sum_at) {
  Fixed below = 0;
  Fixed above = to_fixed(total + 1);
  while (above - below > 1) {
    const Fixed middle = (below + above) >> 1;
    (sum_at(middle) >= to_fixed(total) ? above : below) = middle;
  }
  return above;
}

// The exact level is between level - 1 and level. Each side is rounded towards the other side, so that a share that is
// a whole number has low == high.
Quota quota_at(Fixed level, Claim claim) {
  const Fixed share = share_at(level, claim);
  const auto low = static_cast<uint32_t>(share >> kFractionBits);
  const auto high = static_cast<uint32_t>((share_at(level - 1, claim) + to_fixed(1) - 1) >> kFractionBits);
  return {.low = low, .high = high, .fraction = static_cast<uint32_t>(share >> (kFractionBits - 32))};
}

// Bounds for the replicas of all partitions in a zone.
struct ZoneTotal {
  uint64_t least = 0;
  uint64_t most = 0;
};

// With enough zones, a zone holds at most one replica of a partition. Otherwise the depth is the lowest number of
// replicas per zone that places all replicas, and each zone is filled to one less if its hosts have the room.
std::vector<ZoneTotal> zone_totals(std::span<const Claim> claims, std::span<const Zone> zones, uint64_t partitions,
                                   uint64_t replicas) {
  std::vector<ZoneTotal> totals(zones.size());
  for (uint64_t depth = 1; depth <= replicas; ++depth) {
    uint64_t sum = 0;
    for (size_t zone = 0; zone < zones.size(); ++zone) {
      uint64_t room = 0;
      for (const HostIndex host : zones[zone].hosts) room += claims[host].limit;
      totals[zone] = {.least = totals[zone].most, .most = std::min(room, depth * partitions)};
      sum += totals[zone].most;
    }
    if (zones.size() >= replicas || sum >= partitions * replicas) break;
  }
  return totals;
}

// Sets the quotas of the zone's hosts, and returns the bounds that follow for the zone.
ZoneTotal divide_zone(std::span<const Claim> claims, const Zone& zone, ZoneTotal bounds, Fixed level,
                      std::vector<Quota>& quotas) {
  ZoneTotal sum;
  std::vector<Claim> own;
  for (const HostIndex host : zone.hosts) {
    own.push_back(claims[host]);
    quotas[host] = quota_at(level, claims[host]);
    sum.least += quotas[host].low;
    sum.most += quotas[host].high;
  }
  const ZoneTotal both{.least = std::clamp(sum.least, bounds.least, bounds.most),
                       .most = std::clamp(sum.most, bounds.least, bounds.most)};
  if (both.least == both.most) {
    const std::vector<Quota> held = divide(own, both.most);
    for (size_t i = 0; i < held.size(); ++i) quotas[zone.hosts[i]] = held[i];
  }
  return both;
}

}  // namespace

std::vector<Quota> divide(std::span<const Claim> claims, uint64_t total) {
  const Fixed level = find_level(total, [&](Fixed tried) {
    Fixed sum = 0;
    for (const Claim claim : claims) sum += share_at(tried, claim);
    return sum;
  });
  std::vector<Quota> quotas;
  quotas.reserve(claims.size());
  for (const Claim claim : claims) quotas.push_back(quota_at(level, claim));
  return quotas;
}

ReplicaQuotas divide_replicas(std::span<const Claim> claims, std::vector<Zone> zones, size_t partitions,
                              size_t replicas) {
  CHECK(partitions > 0);
  const std::vector<ZoneTotal> bounds = zone_totals(claims, zones, partitions, replicas);
  uint64_t room = 0;
  for (const ZoneTotal& zone : bounds) room += zone.most;
  const uint64_t total = std::min<uint64_t>(room, partitions * replicas);

  const Fixed level = find_level(total, [&](Fixed tried) {
    Fixed sum = 0;
    for (size_t zone = 0; zone < zones.size(); ++zone) {
      Fixed own = 0;
      for (const HostIndex host : zones[zone].hosts) own += share_at(tried, claims[host]);
      sum += std::clamp(own, to_fixed(bounds[zone].least), to_fixed(bounds[zone].most));
    }
    return sum;
  });
  std::vector<Quota> quotas(claims.size());
  for (size_t zone = 0; zone < zones.size(); ++zone) {
    const ZoneTotal sum = divide_zone(claims, zones[zone], bounds[zone], level, quotas);
    zones[zone].low = static_cast<uint32_t>(sum.least / partitions);
    zones[zone].high = static_cast<uint32_t>((sum.most + partitions - 1) / partitions);
  }
  // With as many zones as replicas, each zone is in each row. The tighter bound saves the balancer futile searches.
  if (zones.size() == replicas && total == partitions * replicas) {
    for (Zone& zone : zones) zone.low = 1;
  }
  return {.quotas = std::move(quotas), .zones = std::move(zones), .total = total};
}

}  // namespace witan::placement::planner
