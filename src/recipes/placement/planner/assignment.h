// Assignment: the form in which both the replicas and the primaries are balanced. Each row is a partition. A cell of a
// row is a replica, or the row's only cell is the primary.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "recipes/placement/layout.h"
#include "recipes/placement/planner/quotas.h"

namespace witan::placement::planner {

inline constexpr HostIndex kNoHost = (1U << 30) - 1;

// A host that can take a cell of a row. The grade selects the cost if the host has the cell in the end. An offer has
// only four bytes, because the time of a large plan depends on how much of the assignment fits into the cache.
class Offer {
 public:
  static constexpr uint32_t kGrades = 4;

  explicit Offer(HostIndex host = kNoHost, uint32_t grade = 0) : bits_(host * kGrades + grade) {}
  HostIndex host() const { return bits_ / kGrades; }
  uint32_t grade() const { return bits_ % kGrades; }

 private:
  uint32_t bits_;
};

struct Assignment {
  static constexpr uint32_t kOutsiderCost = 1;

  size_t rows() const { return cells.size() / width; }
  std::span<const HostIndex> row(size_t index) const { return std::span(cells).subspan(index * width, width); }
  std::span<const Offer> offers_for(size_t index) const {
    return std::span(offers).subspan(index * offer_width, offer_width);
  }
  uint32_t cost_of(Offer offer) const { return costs[offer.grade()]; }
  // Returns how many of the hosts are in the zone.
  uint32_t count_in(uint32_t zone, std::span<const HostIndex> hosts) const {
    uint32_t count = 0;
    for (const HostIndex host : hosts) count += zone_of[host] == zone ? 1 : 0;
    return count;
  }

  std::vector<Quota> quotas{};      // by host
  std::vector<uint32_t> zone_of{};  // by host
  std::vector<Zone> zones{};

  size_t width = 1;
  std::vector<HostIndex> cells{};  // row after row

  size_t offer_width = 0;
  std::vector<Offer> offers{};  // row after row; unused entries are at the end of a row, and have kNoHost
  std::array<uint32_t, Offer::kGrades> costs{};  // by grade
  // If true, a host without an offer can take a cell for kOutsiderCost, and all offers have the cost 0.
  bool outsiders = false;
};

}  // namespace witan::placement::planner
