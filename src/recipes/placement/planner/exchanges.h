// Exchanges: enumerates the edges of the graph that the balancer searches.
//
// The balancer is a minimum-cost flow whose nodes are the hosts (balancer.cc). A *row* is a partition, and a *cell* is
// one of its replicas. An edge, or *exchange*, moves one cell to another host. A host with an *offer* for the row takes
// the cell at the offer's cost, and any other host is an *outsider*. The *prices* are the node potentials of the flow,
// and the *levels* are the distances of Dinic's algorithm. The search *closes* a host that it must not reach again.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "foundation/base/rng.h"
#include "recipes/placement/layout.h"
#include "recipes/placement/planner/assignment.h"

namespace witan::placement::planner {

// A host passes the cell to the host `to`.
struct Exchange {
  uint32_t cell = 0;  // in Assignment::cells
  HostIndex to = 0;
};

struct HostCells {
  std::vector<uint32_t> cells;  // that the host has or had, in the order in which the host gives them away
  bool spare_offer = false;     // true if the host has an offer for a row in which it has no cell, and maybe otherwise
};

// Serves one search. The cells may change during the search; the prices and the levels must not.
class Exchanges {
 public:
  // Without `levels`, an exchange can lead to any host. With `levels`, an exchange leads to the next higher level.
  // No level is above the number of hosts plus 1.
  Exchanges(const Assignment& assignment, std::span<const HostCells> hosts, std::span<const int64_t> prices,
            std::span<const uint32_t> levels, Rng& rng);

  // Returns an exchange to a host that is not closed. The exchange keeps the row legal, and does not change the row's
  // sum of costs and prices. A cell for which there is no exchange is not examined again.
  std::optional<Exchange> next(HostIndex from);
  // The host must be open.
  void close(HostIndex host);

 private:
  struct Range {
    uint32_t begin = 0;  // in order_
    uint32_t end = 0;
  };
  // The hosts of the right level and price to take a cell as outsiders.
  struct Takers {
    Range all;  // equal to same_zone if no cell can leave the zone
    Range same_zone;
  };

  uint32_t level_of(HostIndex host) const { return levels_.empty() ? 0 : levels_[host]; }
  uint32_t level_after(HostIndex host) const { return levels_.empty() ? 0 : levels_[host] + 1; }
  // Sorts the hosts, and fills takers_ and zone_end_.
  void index_takers();
  // The first position from this one whose host is open. Shortens the paths in skip_.
  uint32_t first_open(uint32_t position);
  bool any_open(Range range) { return first_open(range.begin) < range.end; }
  bool may_have_taker(HostIndex from);
  // A host that takes the cell of `from` in the row at equal cost: first one with an offer, then an outsider.
  HostIndex find_taker(size_t row, HostIndex from);
  // An open host of the range that keeps the row legal. Both return kNoHost if there is none.
  HostIndex find_outsider(std::span<const HostIndex> row, HostIndex from, Range range);
  // Whether the row keeps the minimum of the old zone, and the maximum of the new zone.
  bool can_leave_zone(std::span<const HostIndex> row, HostIndex from) const;
  bool zone_accepts(std::span<const HostIndex> row, HostIndex from, HostIndex to) const;

  const Assignment& assignment_;
  std::span<const HostCells> hosts_;
  std::span<const int64_t> prices_;
  std::span<const uint32_t> levels_;
  Rng& rng_;
  std::vector<uint32_t> cursors_;        // by host, in HostCells::cells
  std::vector<bool> offering_;           // by host: HostCells::spare_offer at the start
  std::vector<uint32_t> open_offering_;  // by level: the open hosts of offering_
  std::vector<HostIndex> order_;         // with outsiders: sorted by level, price and zone
  std::vector<uint32_t> position_;       // by host, in order_
  std::vector<uint32_t> skip_;      // by position: the position itself if the host is open, or else a later position
  std::vector<uint32_t> zone_end_;  // by position: the end of the hosts with the same level, price and zone
  std::vector<std::array<Takers, Assignment::kOutsiderCost + 1>> takers_;  // by host and cost of its cell
};

}  // namespace witan::placement::planner
