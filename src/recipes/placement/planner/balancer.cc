// A minimum-cost flow by the primal-dual method, on a graph whose nodes are the hosts.
//
// Each host has a price, at first 0. The invariant is that no row can lower its sum of costs and prices. An exchange
// that leaves this sum unchanged is an edge. Cells flow along the edges from hosts with too many cells to hosts with
// too few, on shortest paths (Dinic's algorithm). If no path is left, the prices of all reachable hosts rise, which
// adds edges. So when every host has its number of cells, no assignment with these numbers is cheaper.
//
// The number of a host is a target within its quota. One more node, the pool, lets the flow choose the targets, too: an
// edge to the pool raises a host's target, and an edge from the pool lowers it.
#include "recipes/placement/planner/balancer.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>

#include "foundation/base/check.h"
#include "recipes/placement/planner/exchanges.h"

namespace witan::placement::planner {
namespace {

class Balancer {
 public:
  Balancer(Assignment& assignment, Rng& rng)
      : assignment_(assignment), rng_(rng), pool_(static_cast<Node>(assignment.quotas.size())), excess_(pool_ + 1),
        prices_(pool_ + 1), targets_(pool_) {
    for (const HostIndex host : assignment.cells) ++excess_[host];
    for (HostIndex host = 0; host < pool_; ++host) {
      targets_[host] = std::clamp<int64_t>(excess_[host], assignment.quotas[host].low, assignment.quotas[host].high);
      excess_[host] -= targets_[host];
      excess_[pool_] -= excess_[host];
    }
  }

  std::vector<bool> run() {
    CHECK(assignment_.outsiders || assignment_.width == 1);
    if (balanced()) return {};
    list_cells();
    find_spare_offers();
    while (!balanced()) {
      const bool has_path = find_levels();
      if (has_path) {
        push_along_levels();
        continue;
      }
      const bool has_new_edge = raise_prices();
      if (has_new_edge) continue;
      std::vector<bool> crowded(pool_);
      for (HostIndex host = 0; host < pool_; ++host) crowded[host] = reached(host);
      return crowded;
    }
    return {};
  }

 private:
  using Node = uint32_t;                     // a host or the pool
  static constexpr int64_t kSpareCells = 8;  // so that a few paths through a host do not copy its list
  static constexpr int64_t kNoGap = std::numeric_limits<int64_t>::max();

  // The state of one search.
  struct Search {
    Exchanges exchanges;
    std::vector<bool> closed;   // by node
    HostIndex pool_cursor = 0;  // the pool has no edge to the hosts before this host
    bool by_level = false;
  };

  bool balanced() const {
    return std::ranges::all_of(excess_, [](int64_t excess) { return excess == 0; });
  }
  bool reached(Node node) const { return levels_[node] <= pool_; }
  bool can_raise_target(HostIndex host) const { return targets_[host] < assignment_.quotas[host].high; }
  bool can_lower_target(HostIndex host) const { return targets_[host] > assignment_.quotas[host].low; }

  // The order is random, so that hosts that join one after the other do not get the same partitions.
  void list_cells() {
    hosts_.resize(pool_);
    for (HostIndex host = 0; host < pool_; ++host)
      hosts_[host].cells.reserve(targets_[host] + std::max<int64_t>(excess_[host], 0) + kSpareCells);
    const auto width = static_cast<uint32_t>(assignment_.width);
    for (uint32_t first = 0; first < assignment_.cells.size(); first += width) {
      for (uint32_t cell = first + 1; cell < first + width; ++cell)
        hosts_[assignment_.cells[cell]].cells.push_back(cell);
    }
    for (HostCells& host : hosts_) rng_.shuffle(std::span(host.cells));
    for (uint32_t first = 0; first < assignment_.cells.size(); first += width) {
      hosts_[assignment_.cells[first]].cells.push_back(first);
    }
  }

  void find_spare_offers() {
    const size_t rows = assignment_.rows();
    for (size_t row = 0; row < rows; ++row) {
      for (const Offer& offer : assignment_.offers_for(row)) {
        if (offer.host() == kNoHost || hosts_[offer.host()].spare_offer) continue;
        hosts_[offer.host()].spare_offer = std::ranges::count(assignment_.row(row), offer.host()) == 0;
      }
    }
  }

  Search start_search(std::span<const uint32_t> levels) {
    return {.exchanges = Exchanges(assignment_, hosts_, prices_, levels, rng_),
            .closed = std::vector<bool>(pool_ + 1),
            .by_level = !levels.empty()};
  }

  void close(Search& search, Node node) const {
    search.closed[node] = true;
    if (node != pool_) search.exchanges.close(node);
  }

  // Returns an edge to a node that is not closed. An edge from or to the pool has no cell.
  std::optional<Exchange> next_edge(Search& search, Node from) const {
    const auto usable = [&](Node to) {
      return !search.closed[to] && prices_[to] == prices_[from] &&
             (!search.by_level || levels_[to] == levels_[from] + 1);
    };
    if (from != pool_) {
      if (can_raise_target(from) && usable(pool_)) return Exchange{.to = pool_};
      return search.exchanges.next(from);
    }
    for (HostIndex& host = search.pool_cursor; host < pool_; ++host) {
      if (can_lower_target(host) && usable(host)) return Exchange{.to = host};
    }
    return std::nullopt;
  }

  // Sets the distances from the nodes with an excess. Returns whether a node with a deficit was reached.
  bool find_levels() {
    Search search = start_search({});
    levels_.assign(pool_ + 1, pool_ + 1);
    std::vector<Node> queue;
    const auto deficits = std::ranges::count_if(excess_, [](int64_t excess) { return excess < 0; });
    ptrdiff_t found = 0;
    const auto visit = [&](Node node, uint32_t level) {
      levels_[node] = level;
      close(search, node);
      queue.push_back(node);
      if (excess_[node] >= 0) return;
      ++found;
      last_level_ = level;
    };
    for (Node node = 0; node <= pool_; ++node) {
      if (excess_[node] > 0) visit(node, 0);
    }
    for (size_t i = 0; i < queue.size() && found < deficits;) {
      if (const std::optional<Exchange> edge = next_edge(search, queue[i])) {
        visit(edge->to, levels_[queue[i]] + 1);
      } else {
        ++i;
      }
    }
    return found > 0;
  }

  void push_along_levels() {
    Search search = start_search(levels_);
    for (Node source = 0; source <= pool_; ++source) {
      while (excess_[source] > 0) {
        const bool found = find_path(search, source);
        if (!found) break;
        apply_path(source);
      }
    }
  }

  // Sets path_ to edges from the source to a node with a deficit. Closes the nodes that lead to no such node.
  bool find_path(Search& search, Node source) {
    path_.clear();
    for (Node node = source; excess_[node] >= 0; node = path_.empty() ? source : path_.back().to) {
      const std::optional<Exchange> edge = levels_[node] < last_level_ ? next_edge(search, node) : std::nullopt;
      if (edge) {
        path_.push_back(*edge);
        continue;
      }
      close(search, node);
      if (path_.empty()) return false;
      path_.pop_back();
    }
    return true;
  }

  // A path can have two exchanges in one row. The row stays legal, because the legal rows are the bases of a matroid,
  // and the path has no shortcut.
  void apply_path(Node source) {
    Node from = source;
    for (const auto [cell, to] : path_) {
      if (to == pool_) {
        ++targets_[from];
      } else if (from == pool_) {
        --targets_[to];
      } else {
        assignment_.cells[cell] = to;
        hosts_[to].cells.push_back(cell);
        hosts_[from].spare_offer = assignment_.offer_width > 0;
      }
      from = to;
    }
    --excess_[source];
    ++excess_[from];
  }

  // Returns the least rise of the prices that adds an exchange of the cell with a host that was not reached.
  int64_t gap_to_offers(size_t row, HostIndex holder) const {
    int64_t best = kNoGap;
    int64_t paid = 0;
    for (const Offer& offer : assignment_.offers_for(row)) {
      if (offer.host() == kNoHost) break;
      const int64_t sum = prices_[offer.host()] + assignment_.cost_of(offer);
      if (offer.host() == holder) paid = sum;
      if (!reached(offer.host())) best = std::min(best, sum);
    }
    return best == kNoGap ? kNoGap : best - paid;
  }

  // Without outsiders, a row has one cell.
  int64_t gap_to_any_edge() const {
    int64_t gap = kNoGap;
    for (size_t row = 0; row < assignment_.cells.size(); ++row) {
      if (reached(assignment_.cells[row])) gap = std::min(gap, gap_to_offers(row, assignment_.cells[row]));
    }
    for (HostIndex host = 0; host < pool_; ++host) {
      if (reached(host) == reached(pool_)) continue;
      if (reached(host) && can_raise_target(host)) gap = std::min(gap, prices_[pool_] - prices_[host]);
      if (reached(pool_) && can_lower_target(host)) gap = std::min(gap, prices_[host] - prices_[pool_]);
    }
    return gap;
  }

  // Returns false if no price adds an edge. With outsiders the least step suffices, because the costs are 0 and 1.
  bool raise_prices() {
    const int64_t gap = assignment_.outsiders ? 1 : gap_to_any_edge();
    if (gap == kNoGap) return false;
    CHECK(gap > 0, "a row is not the cheapest at the present prices");
    for (Node node = 0; node <= pool_; ++node) {
      if (reached(node)) prices_[node] += gap;
      // A price is at most the cost of a path, which has fewer edges than there are nodes.
      CHECK(!assignment_.outsiders || prices_[node] <= pool_, "no layout meets the quotas");
    }
    return true;
  }

  Assignment& assignment_;
  Rng& rng_;
  const Node pool_;               // also the number of hosts
  std::vector<int64_t> excess_;   // by node; for a host: cells - target; the sum is 0
  std::vector<int64_t> prices_;   // by node
  std::vector<int64_t> targets_;  // by host; `high` if the price is above that of the pool, `low` if it is below
  std::vector<HostCells> hosts_;
  std::vector<uint32_t> levels_;  // by node; pool_ + 1 if the node was not reached
  uint32_t last_level_ = 0;       // the highest level with a deficit
  std::vector<Exchange> path_;
};

}  // namespace

std::vector<bool> balance(Assignment& assignment, Rng& rng) { return Balancer(assignment, rng).run(); }

}  // namespace witan::placement::planner
