#include "recipes/placement/planner/weighted_primaries.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <span>
#include <utility>

namespace witan::placement::planner {
namespace {

// Fills one place of all rows, from the hosts at that place and after it. The load of a host is the sum of the
// utilisations of the replicas with which the host has the place.
class PlaceFiller {
 public:
  PlaceFiller(const Packing& packing, const Layout& present, const Layout& layout, size_t place)
      : packing_(packing), present_(present), layout_(layout), place_(place), chosen_(layout.partitions()),
        loads_(packing.input().hosts.size()) {}

  // Returns the host of the place for each of `rows`, which must be long enough to have the place.
  std::vector<HostIndex> run(const std::vector<uint32_t>& rows) && {
    std::vector<uint32_t> vacant;
    for (const uint32_t row : rows) {
      const std::span<const HostIndex> before = present_.row(row);
      if (place_ < before.size() && std::ranges::count(choices(row), before[place_]) > 0) {
        give(row, before[place_]);
      } else {
        vacant.push_back(row);
      }
    }
    for (const uint32_t row : vacant) {
      // A new replica has no data yet, so another host would have to stand in first.
      const auto rank = [&](HostIndex host) { return std::pair(!present_.contains(row, host), load_with(row, host)); };
      give(row, std::ranges::min(choices(row), {}, rank));
    }
    std::vector<HostIndex> needed = chosen_;
    const std::vector<double> loads_before = loads_;
    const double mean =
        std::accumulate(loads_.begin(), loads_.end(), 0.0) / static_cast<double>(packing_.usable().size());
    const double tolerance = mean * static_cast<double>(packing_.input().tolerance_percent) / 100;
    even_out(rows, tolerance);
    // The limit is above the gap at which even_out() stops, so that a small change of weights changes no primary.
    return differs_by_rank(loads_before, loads_, 2 * tolerance) ? std::move(chosen_) : std::move(needed);
  }

 private:
  std::span<const HostIndex> choices(size_t row) const { return layout_.row(row).subspan(place_); }
  // A replica without weight counts a little, so that such primaries spread by number.
  double load_of(size_t row, HostIndex host) const { return packing_.utilisation(host, packing_.weights(row)) + 1e-15; }
  double load_with(size_t row, HostIndex host) const { return loads_[host] + load_of(row, host); }
  void give(size_t row, HostIndex host) {
    chosen_[row] = host;
    loads_[host] += load_of(row, host);
  }

  // Changes a row if its new host stays emptier by `gap` than the old host was. Heavy rows first, for few changes.
  void even_out(const std::vector<uint32_t>& rows, double gap) {
    constexpr int kPasses = 4;  // load reaches a distant host only through the hosts between them
    for (int pass = 0; pass < kPasses; ++pass) {
      for (const uint32_t row : rows) {
        const HostIndex from = chosen_[row];
        const HostIndex to = std::ranges::min(choices(row), {}, [&](HostIndex host) { return load_with(row, host); });
        if (load_with(row, to) + gap >= loads_[from]) continue;
        loads_[from] -= load_of(row, from);
        give(row, to);
      }
    }
  }

  const Packing& packing_;
  const Layout& present_;
  const Layout& layout_;
  const size_t place_;
  std::vector<HostIndex> chosen_;  // by row
  std::vector<double> loads_;      // by host
};

}  // namespace

bool differs_by_rank(std::vector<double> a, std::vector<double> b, double limit) {
  std::ranges::sort(a);
  std::ranges::sort(b);
  return !std::ranges::equal(a, b, [limit](double x, double y) { return std::abs(x - y) <= limit; });
}

// Begins with the present order and the new replicas last, so that no state changes without a reason. Then fills the
// places of the bounded states from the primary on, each from the hosts that the earlier places have left.
Layout order_replicas(const Packing& packing, const Layout& present, const std::vector<uint32_t>& heaviest_first) {
  const PlanInput& input = packing.input();
  Layout layout(packing.rows(), input.replicas);
  for (size_t row = 0; row < packing.rows(); ++row) {
    for (const HostIndex host : present.row(row)) {
      if (packing.has(row, host)) layout.add(row, host);
    }
    for (const HostIndex host : packing.row(row)) {
      if (!present.contains(row, host)) layout.add(row, host);
    }
  }
  const size_t places = input.has_primary ? std::accumulate(input.bounds.begin(), input.bounds.end(), size_t{0}) : 0;
  std::vector<uint32_t> rows = heaviest_first;
  for (size_t place = 0; place < std::min(places, packing.width()); ++place) {
    std::erase_if(rows, [&](uint32_t row) { return layout.row(row).size() <= place; });
    const std::vector<HostIndex> chosen = PlaceFiller(packing, present, layout, place).run(rows);
    for (const uint32_t row : rows) {
      const std::span<HostIndex> rest = layout.row(row).subspan(place);
      const auto host = std::ranges::find(rest, chosen[row]);
      std::rotate(rest.begin(), host, host + 1);
    }
  }
  return layout;
}

}  // namespace witan::placement::planner
