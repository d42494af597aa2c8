// Nearly every host can take nearly every replica, so the graph has too many edges to list. Instead the hosts are
// sorted such that the possible takers of a cell are one range. A search of the range skips closed hosts by union-find,
// and a full zone in one jump. So a cell costs a few steps for each host of its row, whatever the number of hosts.
#include "recipes/placement/planner/exchanges.h"

#include <algorithm>
#include <numeric>
#include <tuple>

namespace witan::placement::planner {
namespace {

// The cells of a host are scattered over a layout that is larger than the cache. Eight cells take about as long as a
// load from memory.
constexpr uint32_t kPrefetchDistance = 8;

}  // namespace

Exchanges::Exchanges(const Assignment& assignment, std::span<const HostCells> hosts, std::span<const int64_t> prices,
                     std::span<const uint32_t> levels, Rng& rng)
    : assignment_(assignment), hosts_(hosts), prices_(prices), levels_(levels), rng_(rng), cursors_(hosts.size()),
      offering_(hosts.size()), open_offering_(hosts.size() + 3), order_(hosts.size()), position_(hosts.size()),
      skip_(hosts.size() + 1) {
  std::iota(order_.begin(), order_.end(), 0);
  std::iota(skip_.begin(), skip_.end(), 0);
  if (assignment.outsiders) index_takers();
  for (uint32_t position = 0; position < order_.size(); ++position) position_[order_[position]] = position;
  for (HostIndex host = 0; host < hosts.size(); ++host) {
    offering_[host] = hosts[host].spare_offer;
    if (offering_[host]) ++open_offering_[level_of(host)];
  }
}

void Exchanges::close(HostIndex host) {
  skip_[position_[host]] = position_[host] + 1;
  if (offering_[host]) --open_offering_[level_of(host)];
}

void Exchanges::index_takers() {
  const auto by_price = [&](HostIndex host) { return std::tuple(level_of(host), prices_[host]); };
  const auto by_zone = [&](HostIndex host) {
    return std::tuple(level_of(host), prices_[host], assignment_.zone_of[host]);
  };
  const auto range_of = [&](const auto& key, const auto& projection) {
    const auto found = std::ranges::equal_range(order_, key, {}, projection);
    return Range{.begin = static_cast<uint32_t>(found.begin() - order_.begin()),
                 .end = static_cast<uint32_t>(found.end() - order_.begin())};
  };
  std::ranges::sort(order_, {}, [&](HostIndex host) { return std::tuple(by_zone(host), host); });
  takers_.resize(order_.size());
  for (const HostIndex host : order_) {
    zone_end_.push_back(range_of(by_zone(host), by_zone).end);
    const uint32_t zone = assignment_.zone_of[host];
    const bool fixed = assignment_.zones[zone].low == assignment_.zones[zone].high;
    for (uint32_t cost = 0; cost <= Assignment::kOutsiderCost; ++cost) {
      const int64_t price = prices_[host] + cost - Assignment::kOutsiderCost;
      Takers& takers = takers_[host][cost];
      takers.same_zone = range_of(std::tuple(level_after(host), price, zone), by_zone);
      takers.all = fixed ? takers.same_zone : range_of(std::tuple(level_after(host), price), by_price);
    }
  }
}

std::optional<Exchange> Exchanges::next(HostIndex from) {
  if (!may_have_taker(from)) return std::nullopt;
  const std::vector<uint32_t>& cells = hosts_[from].cells;
  const auto width = static_cast<uint32_t>(assignment_.width);
  for (uint32_t& cursor = cursors_[from]; cursor < cells.size(); ++cursor) {
    if (cursor + kPrefetchDistance < cells.size()) {
      const uint32_t later = cells[cursor + kPrefetchDistance];
      __builtin_prefetch(&assignment_.cells[later]);
      __builtin_prefetch(assignment_.offers_for(later / width).data());
    }
    const uint32_t cell = cells[cursor];
    if (assignment_.cells[cell] != from) continue;
    const HostIndex to = find_taker(cell / width, from);
    if (to != kNoHost) return Exchange{.cell = cell, .to = to};
  }
  return std::nullopt;
}

uint32_t Exchanges::first_open(uint32_t position) {
  while (skip_[position] != position) {
    skip_[position] = skip_[skip_[position]];
    position = skip_[position];
  }
  return position;
}

// Saves the look at each cell of a host that has no edge at all, which is the common case after a small change.
bool Exchanges::may_have_taker(HostIndex from) {
  if (open_offering_[level_after(from)] > 0) return true;
  return assignment_.outsiders && std::ranges::any_of(takers_[from], [&](const Takers& t) { return any_open(t.all); });
}

HostIndex Exchanges::find_taker(size_t row, HostIndex from) {
  const std::span<const HostIndex> hosts = assignment_.row(row);
  const std::span<const Offer> offers = assignment_.offers_for(row);
  uint32_t cost = Assignment::kOutsiderCost;
  for (const Offer& offer : offers) cost = offer.host() == from ? assignment_.cost_of(offer) : cost;

  for (const Offer& offer : offers) {
    const HostIndex to = offer.host();
    if (to == kNoHost) break;
    if (prices_[to] + assignment_.cost_of(offer) != prices_[from] + cost) continue;
    if (level_of(to) != level_after(from)) continue;
    if (skip_[position_[to]] != position_[to] || std::ranges::find(hosts, to) != hosts.end()) continue;
    if (assignment_.zone_of[to] == assignment_.zone_of[from]) return to;
    if (can_leave_zone(hosts, from) && zone_accepts(hosts, from, to)) return to;
  }
  if (!assignment_.outsiders) return kNoHost;
  const Takers& takers = takers_[from][cost];
  if (!any_open(takers.all)) return kNoHost;
  return find_outsider(hosts, from, can_leave_zone(hosts, from) ? takers.all : takers.same_zone);
}

// Starts at a random host, so that the replicas that leave one host spread over many hosts.
HostIndex Exchanges::find_outsider(std::span<const HostIndex> row, HostIndex from, Range range) {
  if (!any_open(range)) return kNoHost;
  const auto start = static_cast<uint32_t>(range.begin + rng_.below(range.end - range.begin));
  for (const Range part : {Range{.begin = start, .end = range.end}, Range{.begin = range.begin, .end = start}}) {
    for (uint32_t position = first_open(part.begin); position < part.end;) {
      const HostIndex to = order_[position];
      const bool accepted = zone_accepts(row, from, to);
      if (accepted && std::ranges::find(row, to) == row.end()) return to;
      position = first_open(accepted ? position + 1 : zone_end_[position]);
    }
  }
  return kNoHost;
}

bool Exchanges::can_leave_zone(std::span<const HostIndex> row, HostIndex from) const {
  const uint32_t zone = assignment_.zone_of[from];
  return assignment_.count_in(zone, row) > assignment_.zones[zone].low;
}

bool Exchanges::zone_accepts(std::span<const HostIndex> row, HostIndex from, HostIndex to) const {
  const uint32_t zone = assignment_.zone_of[to];
  return zone == assignment_.zone_of[from] || assignment_.count_in(zone, row) < assignment_.zones[zone].high;
}

}  // namespace witan::placement::planner
