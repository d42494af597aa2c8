// The model that the planner is tested against: the priorities of planner.h as costs in an explicit flow network, with
// a node for each partition in each zone. The model is slow, ignores weights, and shares no code with the planner.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "recipes/placement/layout.h"
#include "recipes/placement/planner/planner.h"

namespace witan::placement::reference {

// A minimum-cost maximum flow over edges of capacity 1, by Bellman-Ford.
class Network {
 public:
  static constexpr size_t kSource = 0;
  static constexpr size_t kSink = 1;

  size_t add_node() {
    first_.push_back(kNone);
    return first_.size() - 1;
  }
  size_t add_edge(size_t from, size_t to, int64_t cost) {
    edges_.push_back({.to = to, .next = first_[from], .cost = cost, .free = true});
    first_[from] = edges_.size() - 1;
    edges_.push_back({.to = from, .next = first_[to], .cost = -cost, .free = false});
    first_[to] = edges_.size() - 1;
    return edges_.size() - 2;
  }
  void solve() {
    while (augment()) {
    }
  }
  bool used(size_t edge) const { return !edges_[edge].free; }

 private:
  static constexpr size_t kNone = std::numeric_limits<size_t>::max();
  struct Edge {
    size_t to;
    size_t next;
    int64_t cost;
    bool free;
  };

  bool augment() {
    std::vector<int64_t> distance(first_.size(), std::numeric_limits<int64_t>::max());
    std::vector<size_t> via(first_.size(), kNone);
    std::vector<char> queued(first_.size());
    std::deque<size_t> queue{kSource};
    distance[kSource] = 0;
    for (; !queue.empty(); queue.pop_front()) {
      const size_t node = queue.front();
      queued[node] = 0;
      for (size_t index = first_[node]; index != kNone; index = edges_[index].next) {
        const Edge& edge = edges_[index];
        if (!edge.free || distance[node] + edge.cost >= distance[edge.to]) continue;
        distance[edge.to] = distance[node] + edge.cost;
        via[edge.to] = index;
        if (queued[edge.to] == 0 && edge.to != kSink) queue.push_back(edge.to);
        queued[edge.to] = 1;
      }
    }
    if (via[kSink] == kNone) return false;
    for (size_t node = kSink; node != kSource; node = edges_[via[node] ^ 1].to) {
      edges_[via[node]].free = false;
      edges_[via[node] ^ 1].free = true;
    }
    return true;
  }

  std::vector<size_t> first_{kNone, kNone};  // by node
  std::vector<Edge> edges_;                  // each edge is followed by its reverse
};

// Each priority costs this much more than the next priority. Enough for 50 partitions.
inline constexpr int64_t kRank = 10'000;

inline bool usable(const PlanInput& input, const Host& host) {
  const auto has = [&](const std::string& tag) { return std::ranges::count(host.tags, tag) > 0; };
  return !host.gone && host.capacity > 0 && std::ranges::all_of(input.tags, has);
}

// Returns the usable hosts by zone.
inline std::vector<std::vector<HostIndex>> zones_of(const PlanInput& input) {
  std::map<std::string, std::vector<HostIndex>> named;
  for (HostIndex index = 0; index < input.hosts.size(); ++index) {
    const Host& host = input.hosts[index];
    if (usable(input, host)) named[host.zone.empty() ? "host " + host.id : host.zone].push_back(index);
  }
  std::vector<std::vector<HostIndex>> zones;
  zones.reserve(named.size());
  for (const auto& [name, hosts] : named) zones.push_back(hosts);
  return zones;
}

// A network with a node for each host. The k-th unit of a host costs k, so the least cost has the most even load.
class Assignment : public Network {
 public:
  Assignment(const PlanInput& input, int64_t load_cost) {
    for (const Host& host : input.hosts) {
      hosts_.push_back(add_node());
      const auto limit = static_cast<int64_t>(std::min<size_t>(host.capacity, input.present.partitions()));
      for (int64_t k = 0; k < limit; ++k) add_edge(hosts_.back(), kSink, k * load_cost);
    }
  }

  void allow(size_t node, size_t partition, HostIndex host, int64_t cost) {
    choices_.push_back({.edge = add_edge(node, hosts_[host], cost), .partition = partition, .host = host});
  }
  Layout cheapest(Layout empty) {
    solve();
    for (const Choice& choice : choices_) {
      if (used(choice.edge)) empty.add(choice.partition, choice.host);
    }
    return empty;
  }

 private:
  struct Choice {
    size_t edge;
    size_t partition;
    HostIndex host;
  };
  std::vector<size_t> hosts_;
  std::vector<Choice> choices_;
};

// Returns a best layout, in which the order of a row has no meaning.
inline Layout best_replicas(const PlanInput& input) {
  const std::vector<std::vector<HostIndex>> zones = zones_of(input);
  const auto replicas = static_cast<int64_t>(input.replicas);
  const int64_t depth = zones.size() >= input.replicas ? 1 : replicas;
  Assignment network(input, kRank);
  for (size_t partition = 0; partition < input.present.partitions(); ++partition) {
    const size_t row = network.add_node();
    for (int64_t k = 0; k < replicas; ++k) network.add_edge(Network::kSource, row, k * kRank * kRank * kRank);
    for (const std::vector<HostIndex>& zone : zones) {
      const size_t node = network.add_node();
      for (int64_t k = 0; k < depth; ++k) network.add_edge(row, node, k * kRank * kRank);
      for (const HostIndex host : zone) {
        network.allow(node, partition, host, input.present.contains(partition, host) ? 0 : 1);
      }
    }
  }
  return network.cheapest(Layout(input.present.partitions(), input.replicas));
}

// Returns the best primaries for these replicas, as a layout of the width 1.
inline Layout best_primaries(const PlanInput& input, const Layout& replicas) {
  Assignment network(input, kRank * kRank);
  for (size_t partition = 0; partition < replicas.partitions(); ++partition) {
    const size_t row = network.add_node();
    network.add_edge(Network::kSource, row, 0);
    for (const HostIndex host : replicas.row(partition)) {
      const bool exists = input.present.contains(partition, host);
      network.allow(row, partition, host, !exists ? kRank : input.present.row(partition)[0] == host ? 0 : 1);
    }
  }
  return network.cheapest(Layout(replicas.partitions(), 1));
}

}  // namespace witan::placement::reference
