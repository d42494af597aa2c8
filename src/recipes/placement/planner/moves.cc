// In each partition, the replicas that leave are paired with the replicas that arrive: first the replicas that cannot
// stay, and within one zone if possible. The reason of a move is the first constraint that the source breaks. A move
// without such a reason evens the load.
#include "recipes/placement/planner/moves.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::placement {
namespace {

class MoveFinder {
 public:
  MoveFinder(const PlanInput& input, const Layout& next) : input_(input), next_(next), loads_(input.hosts.size()) {
    for (size_t partition = 0; partition < next.partitions(); ++partition) {
      for (const HostIndex host : input.present.row(partition)) ++loads_[host];
    }
  }

  std::vector<Move> run() && {
    for (PartitionId partition = 0; partition < next_.partitions(); ++partition) {
      if (std::ranges::equal(input_.present.row(partition), next_.row(partition))) continue;
      const size_t first = moves_.size();
      add_replica_moves(partition);
      if (input_.has_primary) add_primary_moves(partition, first);
    }
    return std::move(moves_);
  }

 private:
  bool same_zone(HostIndex a, HostIndex b) const {
    return a == b || (!input_.hosts[a].zone.empty() && input_.hosts[a].zone == input_.hosts[b].zone);
  }

  // Returns why the host cannot keep a replica, or an empty text.
  std::string defect_of(HostIndex index) const {
    const Host& host = input_.hosts[index];
    if (host.gone) return fmt::format("{} is gone", host.id);
    if (const std::string* tag = missing_tag(input_, host)) return fmt::format("{} lacks the tag {}", host.id, *tag);
    if (loads_[index] > host.capacity) return fmt::format("{} is above its capacity of {}", host.id, host.capacity);
    return {};
  }

  // Returns the reason of a move whose source has no defect. `row` has the hosts before the move.
  std::string purpose_of(const Move& move, std::span<const HostIndex> row) const {
    if (!move.from) return "a replica is missing";
    if (!move.to && row.size() > input_.replicas) return "a surplus replica";
    const auto in_zone_of = [&](HostIndex host) {
      return std::ranges::count_if(row, [&](HostIndex other) { return same_zone(host, other); });
    };
    if (in_zone_of(*move.from) >= (move.to ? in_zone_of(*move.to) : 0) + 2) {
      const Host& host = input_.hosts[*move.from];
      return fmt::format("{} shares the zone {} with another replica", host.id, host.zone);
    }
    if (move.to && !input_.dimensions.empty()) return "evens the utilisation";
    return move.to ? "evens the replicas" : "makes room for another partition";
  }

  // Returns the moves of the partition's replicas, without reasons.
  std::vector<Move> pair_hosts(PartitionId partition) const {
    std::vector<HostIndex> arriving;
    for (const HostIndex host : next_.row(partition)) {
      if (!input_.present.contains(partition, host)) arriving.push_back(host);
    }
    std::vector<Move> moves;
    for (const bool could_stay : {false, true}) {
      for (const HostIndex host : input_.present.row(partition)) {
        if (next_.contains(partition, host) || defect_of(host).empty() != could_stay) continue;
        moves.push_back(make_move(partition, host, std::nullopt));
      }
    }
    const std::span<Move> paired = std::span(moves).first(std::min(moves.size(), arriving.size()));
    for (const bool any_zone : {false, true}) {
      for (Move& move : paired) {
        const auto to =
            std::ranges::find_if(arriving, [&](HostIndex h) { return any_zone || same_zone(*move.from, h); });
        if (move.to || to == arriving.end()) continue;
        move.to = *to;
        arriving.erase(to);
      }
    }
    for (const HostIndex host : arriving) moves.push_back(make_move(partition, std::nullopt, host));
    return moves;
  }

  void add_replica_moves(PartitionId partition) {
    std::vector<HostIndex> row(input_.present.row(partition).begin(), input_.present.row(partition).end());
    for (Move& move : pair_hosts(partition)) {
      if (move.from) move.why = defect_of(*move.from);
      if (move.why.empty()) move.why = purpose_of(move, row);
      if (move.from) {
        --loads_[*move.from];
        std::erase(row, *move.from);
      }
      if (move.to) row.push_back(*move.to);
      moves_.push_back(std::move(move));
    }
  }

  // The moves of the partition's replicas begin at moves_[first]. A primary that leaves has the reason of its replica.
  void add_primary_moves(PartitionId partition, size_t first) {
    const auto only_in = [&](std::span<const HostIndex> row, std::span<const HostIndex> other) {
      const auto primaries = std::views::take(input_.bounds.front());
      std::vector<std::optional<HostIndex>> hosts;
      for (const HostIndex host : row | primaries) {
        if (std::ranges::count(other | primaries, host) == 0) hosts.emplace_back(host);
      }
      return hosts;
    };
    std::vector<std::optional<HostIndex>> from = only_in(input_.present.row(partition), next_.row(partition));
    std::vector<std::optional<HostIndex>> to = only_in(next_.row(partition), input_.present.row(partition));
    from.resize(std::max(from.size(), to.size()));
    to.resize(from.size());
    const size_t count = moves_.size() - first;
    for (size_t i = 0; i < from.size(); ++i) {
      const std::span<const Move> replicas = std::span(moves_).subspan(first, count);
      const auto leaving = std::ranges::find(replicas, from[i], &Move::from);
      Move move = make_move(partition, from[i], to[i]);
      move.primary = true;
      move.why = !from[i] ? "the primary is missing" : leaving != replicas.end() ? leaving->why : "evens the primaries";
      moves_.push_back(std::move(move));
    }
  }

  static Move make_move(PartitionId partition, std::optional<HostIndex> from, std::optional<HostIndex> to) {
    return {.partition = partition, .primary = false, .from = from, .to = to, .why = {}};
  }

  const PlanInput& input_;
  const Layout& next_;
  std::vector<size_t> loads_;  // by host: the present replicas that have not left yet
  std::vector<Move> moves_;
};

}  // namespace

std::vector<Move> moves_to(const PlanInput& input, const Layout& next) {
  CHECK(next.partitions() == input.present.partitions(), "the layouts have different numbers of partitions");
  return MoveFinder(input, next).run();
}

}  // namespace witan::placement
