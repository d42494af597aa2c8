// Packing: replicas with weights on hosts with capacities, while the weighted planner changes their places.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <tuple>
#include <vector>

#include <absl/container/btree_set.h>
#include <absl/container/inlined_vector.h>

#include "recipes/placement/planner/planner.h"

namespace witan::placement::planner {

// A *row* is a partition: the list of the hosts that have its replicas. A host has two kinds of limits. Host::capacity
// limits the number of its replicas, and Host::capacities limits the sum of their weights in each dimension.
//
// The *utilisation* of a host is the highest share of a capacity that its replicas take.
//
// The *strain* of a host is the sum of the 16th powers of these shares. The planner lowers the strain of all hosts in
// place of the highest utilisation: the high power lets the fullest hosts and dimensions decide, but a step that helps
// the second fullest host, or prepares room in another dimension, counts too.
class Packing {
 public:
  static constexpr double kStrainPower = 16;

  // Takes the replicas of `present` whose hosts are usable. `input` must outlive the packing and its copies.
  Packing(const PlanInput& input, const Layout& present);

  const PlanInput& input() const { return *input_; }
  size_t rows() const { return rows_.size(); }
  size_t width() const { return width_; }  // the replicas of a row that the usable hosts allow
  std::span<const HostIndex> row(size_t row) const { return rows_[row]; }
  const Amounts& weights(size_t row) const { return input_->weights[row].amounts; }
  // The highest share of the capacity of all hosts that one replica of the row takes.
  double size_of(size_t row) const;
  // The utilisation of each host if the weights could be divided freely.
  double level() const { return level_; }

  const std::vector<HostIndex>& usable() const { return usable_; }
  const std::vector<uint32_t>& rows_of(HostIndex host) const { return hosts_[host].rows; }
  const Amounts& used(HostIndex host) const { return hosts_[host].used; }
  double utilisation(HostIndex host) const { return std::get<double>(hosts_[host].rank); }
  double utilisation(HostIndex host, const Amounts& used) const;
  double strain(HostIndex host) const { return hosts_[host].strain; }
  // The strain of the host after `change` is added to its load (sign 1) or is taken from its load (sign -1).
  double strain_after(HostIndex host, const Amounts& change, int sign) const;

  uint32_t zone_of(HostIndex host) const { return hosts_[host].zone; }
  // Whether the row may have a further replica in the zone, if its replica on `leaving` goes.
  bool zone_allows(size_t row, uint32_t zone, std::optional<HostIndex> leaving) const;
  bool has(size_t row, HostIndex host) const;
  // Whether Host::capacity allows one more replica.
  bool has_free_place(HostIndex host) const { return rows_of(host).size() < input_->hosts[host].capacity; }
  bool fits(HostIndex host, const Amounts& change) const {
    return fits_capacities(change, used(host), input_->hosts[host].capacities);
  }

  // Returns about `count` hosts that pass `test`, in zones that pass `zone_test`: the emptiest hosts of the zones with
  // the emptiest hosts. Each zone gives only its share, so that one zone cannot hide all others.
  template <class ZoneTest, class Test>
  absl::InlinedVector<HostIndex, 32> emptiest(size_t count, ZoneTest zone_test, Test test) const {
    absl::InlinedVector<HostIndex, 32> found;
    for (const Rank& first : zone_heads_) {
      const uint32_t zone = zone_of(std::get<HostIndex>(first));
      if (zone_test(zone)) add_emptiest(zone, (count + zones_.size() - 1) / zones_.size(), test, found);
      if (found.size() >= count) break;
    }
    return found;
  }
  template <class Test, class List>
  void add_emptiest(uint32_t zone, size_t count, Test test, List& found) const {
    for (auto next = zones_[zone].begin(); next != zones_[zone].end() && count > 0; ++next) {
      if (!test(std::get<HostIndex>(*next))) continue;
      found.push_back(std::get<HostIndex>(*next));
      --count;
    }
  }

  void add(size_t row, HostIndex host);
  void remove(size_t row, HostIndex host);

 private:
  // The utilisation, a tie breaker, and the host.
  using Rank = std::tuple<double, uint64_t, HostIndex>;
  struct HostLoad {
    uint32_t zone = 0;
    Amounts used{};
    std::array<double, kMaxDimensions> per_unit{};  // the utilisation of one unit of weight
    std::array<double, kMaxDimensions> share{};     // of the capacity of all hosts
    std::vector<uint32_t> rows;                     // in no order
    Rank rank;
    double strain = 0;
  };

  // Fills usable_, the zones and their limits.
  void find_zones();
  // Fills total_capacities_, level_ and the factors of the hosts.
  void measure_capacities();
  // The part of add() that leaves the orders as they are.
  void link(size_t row, HostIndex host);
  // Updates the rank and the strain of a host whose replicas have changed.
  void rank(HostIndex host);

  const PlanInput* input_;
  size_t dimensions_;
  std::vector<HostLoad> hosts_;
  std::vector<HostIndex> usable_;
  std::vector<absl::InlinedVector<HostIndex, 4>> rows_;
  std::vector<absl::InlinedVector<uint32_t, 4>> positions_;  // of each replica of rows_ in HostLoad::rows
  std::vector<absl::btree_set<Rank>> zones_;
  absl::btree_set<Rank> zone_heads_;  // the first rank of each zone
  size_t width_ = 0;
  // An even spread: a row has at most zone_limit_ replicas in a zone, and that many in at most full_zones_ zones.
  size_t zone_limit_ = 0;
  size_t full_zones_ = 0;
  std::array<double, kMaxDimensions> total_capacities_{};
  double level_ = 0;
};

}  // namespace witan::placement::planner
