#include "recipes/placement/planner/packing.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "foundation/base/check.h"
#include "foundation/base/rng.h"

namespace witan::placement::planner {

Packing::Packing(const PlanInput& input, const Layout& present)
    : input_(&input), dimensions_(input.dimensions.size()), hosts_(input.hosts.size()), rows_(present.partitions()),
      positions_(present.partitions()) {
  CHECK(input.weights.size() == rows_.size(), "a row has no weights");
  find_zones();
  measure_capacities();
  for (size_t row = 0; row < rows_.size(); ++row) {
    for (const HostIndex host : present.row(row)) {
      if (rows_[row].size() < width_ && std::ranges::binary_search(usable_, host)) link(row, host);
    }
  }
  for (const HostIndex host : usable_) rank(host);
}

void Packing::find_zones() {
  std::map<std::string_view, size_t> named;
  std::vector<size_t> sizes;
  for (HostIndex index = 0; index < hosts_.size(); ++index) {
    const Host& host = input_->hosts[index];
    if (host.gone || missing_tag(*input_, host) != nullptr) continue;
    const size_t zone = host.zone.empty() ? sizes.size() : named.try_emplace(host.zone, sizes.size()).first->second;
    if (zone == sizes.size()) sizes.push_back(0);
    ++sizes[zone];
    hosts_[index].zone = static_cast<uint32_t>(zone);
    hosts_[index].rank = {0, 0, index};
    usable_.push_back(index);
  }
  zones_.resize(sizes.size());
  width_ = std::min(input_->replicas, usable_.size());
  // Deals the replicas of a row to the zones in rounds. The last round may not reach all zones.
  for (size_t dealt = 0; dealt < width_; ++zone_limit_) {
    full_zones_ = width_ - dealt;
    dealt += static_cast<size_t>(std::ranges::count_if(sizes, [this](size_t size) { return size > zone_limit_; }));
  }
}

void Packing::measure_capacities() {
  for (const HostIndex host : usable_) hosts_[host].used = input_->hosts[host].reserved;
  for (size_t i = 0; i < dimensions_ && !usable_.empty(); ++i) {
    double load = 0;
    for (const RowWeights& row : input_->weights)
      load += static_cast<double>(row.amounts[i]) * static_cast<double>(width_);
    for (const HostIndex host : usable_) {
      total_capacities_[i] += static_cast<double>(input_->hosts[host].capacities[i]);
      load += static_cast<double>(hosts_[host].used[i]);
    }
    level_ = std::max(level_, load / total_capacities_[i]);
    for (const HostIndex host : usable_) {
      const auto capacity = static_cast<double>(input_->hosts[host].capacities[i]);
      hosts_[host].per_unit[i] = 1 / capacity;
      hosts_[host].share[i] = capacity / total_capacities_[i];
    }
  }
}

double Packing::size_of(size_t row) const {
  double size = 0;
  for (size_t i = 0; i < dimensions_ && !usable_.empty(); ++i) {
    size = std::max(size, static_cast<double>(weights(row)[i]) / total_capacities_[i]);
  }
  return size;
}

double Packing::utilisation(HostIndex host, const Amounts& used) const {
  double highest = 0;
  for (size_t i = 0; i < dimensions_; ++i)
    highest = std::max(highest, static_cast<double>(used[i]) * hosts_[host].per_unit[i]);
  return highest;
}

// A host counts by its share of the capacity, so that the strain is lowest when large and small hosts are equally full.
// A utilisation lies between 1e-13 and 1e18, so its power is within the range of a double.
double Packing::strain_after(HostIndex host, const Amounts& change, int sign) const {
  const HostLoad& load = hosts_[host];
  double sum = 0;
  for (size_t i = 0; i < dimensions_; ++i) {
    const double part = static_cast<double>(load.used[i] + sign * change[i]) * load.per_unit[i];
    const double fourth = (part * part) * (part * part);
    sum += load.share[i] * (fourth * fourth) * (fourth * fourth);
  }
  return sum;
}

bool Packing::has(size_t row, HostIndex host) const { return std::ranges::count(rows_[row], host) > 0; }

bool Packing::zone_allows(size_t row, uint32_t zone, std::optional<HostIndex> leaving) const {
  const auto count_in = [&](uint32_t which) {
    return static_cast<size_t>(
        std::ranges::count_if(rows_[row], [&](HostIndex host) { return host != leaving && zone_of(host) == which; }));
  };
  const size_t count = count_in(zone) + 1;
  if (count != zone_limit_ || zone_limit_ == 1) return count <= zone_limit_;
  const auto is_in_full_zone = [&](HostIndex host) {
    return host != leaving && count_in(zone_of(host)) >= zone_limit_;
  };
  return static_cast<size_t>(std::ranges::count_if(rows_[row], is_in_full_zone)) < full_zones_ * zone_limit_;
}

void Packing::link(size_t row, HostIndex host) {
  HostLoad& load = hosts_[host];
  rows_[row].push_back(host);
  positions_[row].push_back(static_cast<uint32_t>(load.rows.size()));
  load.rows.push_back(static_cast<uint32_t>(row));
  add_amounts(load.used, weights(row));
}

void Packing::add(size_t row, HostIndex host) {
  CHECK(!has(row, host) && rows_[row].size() < width_, "a row has no place for the host");
  link(row, host);
  rank(host);
}

// The host's last row fills the gap in its list.
void Packing::remove(size_t row, HostIndex host) {
  const auto cell_in = [&](size_t which) { return std::ranges::find(rows_[which], host) - rows_[which].begin(); };
  CHECK(has(row, host), "a host has no replica of the row");
  HostLoad& load = hosts_[host];
  const auto position = positions_[row].begin() + cell_in(row);
  const uint32_t last = load.rows.back();
  load.rows[*position] = last;
  positions_[last].begin()[cell_in(last)] = *position;
  load.rows.pop_back();
  positions_[row].erase(position);
  rows_[row].erase(rows_[row].begin() + cell_in(row));
  subtract_amounts(load.used, weights(row));
  rank(host);
}

// Among equally full hosts, the number of replicas decides, and then a hash. With a fixed order, the same hosts would
// share all their partitions, and would have to take all primaries of a failed host.
void Packing::rank(HostIndex host) {
  HostLoad& load = hosts_[host];
  absl::btree_set<Rank>& zone = zones_[load.zone];
  if (!zone.empty()) zone_heads_.erase(*zone.begin());
  zone.erase(load.rank);
  const uint64_t count = uint64_t{load.rows.size()} << 32;
  load.rank = {utilisation(host, load.used), count | (Rng(count | host).next() >> 32), host};
  load.strain = strain_after(host, {}, 1);
  zone.insert(load.rank);
  zone_heads_.insert(*zone.begin());
}

}  // namespace witan::placement::planner
