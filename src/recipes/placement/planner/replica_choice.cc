// Each row keeps as many present replicas as the zones allow. The empty cells are filled at random, mostly with hosts
// below their quota, which mixes a fresh layout. The balancer does the rest; a new replica has the cost 1.
//
// If not all replicas can be placed, the rows are as wide as the longest row must be, and a stand-in host takes the
// cells that stay empty. The stand-in has at most one cell of a row, so no row is two shorter than another row.
#include "recipes/placement/planner/replica_choice.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "foundation/base/check.h"
#include "recipes/placement/planner/assignment.h"
#include "recipes/placement/planner/balancer.h"
#include "recipes/placement/planner/quotas.h"

namespace witan::placement::planner {
namespace {

// The hosts that can get replicas. The assignment numbers them from 0.
struct Usable {
  std::vector<HostIndex> input_index;       // by index in the assignment
  std::vector<HostIndex> assignment_index;  // by index in the input; kNoHost if the host is not usable
  std::vector<Claim> claims;
  std::vector<Zone> zones;
};

Usable usable_hosts(const PlanInput& input) {
  Usable usable;
  usable.assignment_index.assign(input.hosts.size(), kNoHost);
  absl::flat_hash_map<std::string_view, size_t> named;
  for (HostIndex index = 0; index < input.hosts.size(); ++index) {
    const Host& host = input.hosts[index];
    if (host.gone || host.capacity == 0 || missing_tag(input, host) != nullptr) continue;
    CHECK(host.weight > 0, "the host {} has the weight 0", host.id);
    const size_t next = usable.zones.size();
    const size_t zone = host.zone.empty() ? next : named.try_emplace(host.zone, next).first->second;
    if (zone == next) usable.zones.emplace_back();
    usable.assignment_index[index] = static_cast<HostIndex>(usable.claims.size());
    usable.zones[zone].hosts.push_back(usable.assignment_index[index]);
    usable.input_index.push_back(index);
    const auto limit = static_cast<uint32_t>(std::min<size_t>(host.capacity, input.present.partitions()));
    usable.claims.push_back({.weight = host.weight, .limit = limit});
  }
  return usable;
}

// Returns an assignment with offers and without cells. The stand-in is the last host.
Assignment empty_assignment(const PlanInput& input, const Usable& usable) {
  const size_t partitions = input.present.partitions();
  ReplicaQuotas divided = divide_replicas(usable.claims, usable.zones, partitions, input.replicas);
  Assignment assignment{.quotas = std::move(divided.quotas),
                        .zones = std::move(divided.zones),
                        .width = (divided.total + partitions - 1) / partitions,
                        .outsiders = true};
  if (const auto empty = static_cast<uint32_t>(assignment.width * partitions - divided.total); empty > 0) {
    assignment.zones.push_back({.hosts = {static_cast<HostIndex>(assignment.quotas.size())}, .high = 1});
    assignment.quotas.push_back({.low = empty, .high = empty});
  }
  assignment.zone_of.resize(assignment.quotas.size());
  for (uint32_t zone = 0; zone < assignment.zones.size(); ++zone) {
    for (const HostIndex host : assignment.zones[zone].hosts) assignment.zone_of[host] = zone;
  }
  for (size_t row = 0; row < partitions; ++row) {
    assignment.offer_width = std::max(assignment.offer_width, input.present.row(row).size());
  }
  assignment.offers.resize(partitions * assignment.offer_width);
  for (size_t row = 0; row < partitions; ++row) {
    size_t next = row * assignment.offer_width;
    for (const HostIndex host : input.present.row(row)) {
      CHECK(host < input.hosts.size(), "the present layout has an unknown host");
      if (usable.assignment_index[host] != kNoHost) assignment.offers[next++] = Offer(usable.assignment_index[host]);
    }
  }
  return assignment;
}

// Gives every row legal hosts, with the least cost for the row.
class Filler {
 public:
  Filler(Assignment& assignment, size_t rows, Rng& rng)
      : assignment_(assignment), rng_(rng), sizes_(rows), loads_(assignment.quotas.size()) {
    size_t reserved = 0;
    for (uint32_t zone = 0; zone < assignment.zones.size(); ++zone) {
      if (assignment.zones[zone].low > 0) required_.push_back(zone);
      reserved += assignment.zones[zone].low;
    }
    unreserved_.assign(rows, static_cast<uint8_t>(assignment.width - reserved));
    assignment.cells.resize(rows * assignment.width);
  }

  void run() {
    for (size_t row = 0; row < sizes_.size(); ++row) {
      for (const Offer& offer : assignment_.offers_for(row)) {
        if (offer.host() != kNoHost) try_add(row, offer.host());
      }
    }
    issue_tickets();
    for (size_t row = 0; row < sizes_.size(); ++row) {
      while (sizes_[row] < assignment_.width) {
        if (!add_by_ticket(row)) add_any(row);
      }
    }
  }

 private:
  // With three zones and three replicas, a third of the tickets fit the last cell, so 16 draws fail for 1 row in 650.
  static constexpr int kDraws = 16;

  std::span<const HostIndex> taken(size_t row) const { return assignment_.row(row).first(sizes_[row]); }

  bool try_add(size_t row, HostIndex host) {
    const uint32_t zone = assignment_.zone_of[host];
    const uint32_t count = assignment_.count_in(zone, taken(row));
    const bool reserved = count < assignment_.zones[zone].low;
    if (count >= assignment_.zones[zone].high || (!reserved && unreserved_[row] == 0)) return false;
    if (count > 0 && std::ranges::count(taken(row), host) > 0) return false;
    if (!reserved) --unreserved_[row];
    assignment_.cells[row * assignment_.width + sizes_[row]++] = host;
    ++loads_[host];
    return true;
  }

  // A host gets a ticket for each cell that it lacks. The largest fractions get the remaining cells.
  void issue_tickets() {
    const size_t empty = assignment_.cells.size() - std::reduce(loads_.begin(), loads_.end(), size_t{0});
    tickets_.reserve(empty);
    std::vector<HostIndex> with_room;
    for (HostIndex host = 0; host < loads_.size(); ++host) {
      const Quota& quota = assignment_.quotas[host];
      if (loads_[host] < quota.low) tickets_.insert(tickets_.end(), quota.low - loads_[host], host);
      if (std::max(loads_[host], quota.low) < quota.high) with_room.push_back(host);
    }
    std::ranges::sort(with_room, {},
                      [&](HostIndex host) { return std::pair(-int64_t{assignment_.quotas[host].fraction}, host); });
    for (size_t i = 0; i < with_room.size() && tickets_.size() < empty; ++i) tickets_.push_back(with_room[i]);
  }

  bool add_by_ticket(size_t row) {
    for (int draw = 0; draw < kDraws && !tickets_.empty(); ++draw) {
      HostIndex& ticket = tickets_[rng_.below(tickets_.size())];
      if (!try_add(row, ticket)) continue;
      ticket = tickets_.back();
      tickets_.pop_back();
      return true;
    }
    return false;
  }

  // The loops are short, because only the hosts of the row can make a zone or a host unfit.
  void add_any(size_t row) {
    const auto count = [&](uint32_t zone) { return assignment_.count_in(zone, taken(row)); };
    const auto lacking =
        std::ranges::find_if(required_, [&](uint32_t z) { return count(z) < assignment_.zones[z].low; });
    auto zone = lacking != required_.end() ? *lacking : static_cast<uint32_t>(rng_.below(assignment_.zones.size()));
    while (count(zone) >= assignment_.zones[zone].high)
      zone = static_cast<uint32_t>((zone + 1) % assignment_.zones.size());
    const std::vector<HostIndex>& hosts = assignment_.zones[zone].hosts;
    for (size_t i = rng_.below(hosts.size()); !try_add(row, hosts[i]);) i = (i + 1) % hosts.size();
  }

  Assignment& assignment_;
  Rng& rng_;
  std::vector<uint32_t> required_;   // the zones that have a cell in every row
  std::vector<uint8_t> sizes_;       // by row
  std::vector<uint8_t> unreserved_;  // by row: the empty cells that no required zone needs
  std::vector<uint32_t> loads_;      // by host
  std::vector<HostIndex> tickets_;
};

void copy_row(const Assignment& assignment, const Usable& usable, size_t row, Layout& layout) {
  const std::span<const HostIndex> hosts = assignment.row(row);
  const std::span<const Offer> offers = assignment.offers_for(row);
  for (const Offer& offer : offers) {
    if (std::ranges::count(hosts, offer.host()) > 0) layout.add(row, usable.input_index[offer.host()]);
  }
  for (const HostIndex host : hosts) {
    const bool stand_in = host == usable.input_index.size();
    if (!stand_in && std::ranges::count(offers, host, &Offer::host) == 0) layout.add(row, usable.input_index[host]);
  }
}

}  // namespace

Layout choose_replicas(const PlanInput& input, Rng& rng) {
  Layout layout(input.present.partitions(), input.replicas);
  const Usable usable = usable_hosts(input);
  if (layout.partitions() == 0 || usable.claims.empty()) return layout;
  Assignment assignment = empty_assignment(input, usable);
  Filler(assignment, layout.partitions(), rng).run();
  balance(assignment, rng);
  for (size_t row = 0; row < layout.partitions(); ++row) copy_row(assignment, usable, row, layout);
  return layout;
}

}  // namespace witan::placement::planner
