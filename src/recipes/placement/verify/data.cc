#include "recipes/placement/verify/data.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::verify {
namespace {

// Reports the first write that the copy lacks.
void check_copy(size_t partition, const PartitionWrites& history, const PartitionWrites::Copy& copy,
                Findings& findings) {
  for (const PartitionWrites::Acknowledged& each : history.acknowledged) {
    if (each.token >= copy.revision || copy.writes.contains(each.write)) continue;
    if (history.old_disk_can_be_alone && history.rolled_back.contains(each.write)) continue;
    const auto is_between = [&](int64_t loss) { return each.token < loss && loss < copy.revision; };
    if (std::ranges::any_of(history.accepted_losses, is_between)) continue;
    if (!copy.is_final && std::ranges::any_of(history.timeouts, is_between)) continue;
    findings.add("durable",
                 fmt::format("{} lacks the write {} of partition {} in revision {}", copy.participant, each.write,
                             partition, copy.revision),
                 {fmt::format("{}: acknowledged with the token {}", verify::describe(each.when), each.token)});
    return;
  }
}

// Reports the first acknowledged write that a primary has erased on a replica without the operator's consent.
void check_overwrites(size_t partition, const PartitionWrites& history, Findings& findings) {
  for (const PartitionWrites::Acknowledged& each : history.acknowledged) {
    const auto found = history.overwritten.find(each.write);
    if (found == history.overwritten.end()) continue;
    if (std::ranges::any_of(history.accepted_losses, [&](int64_t loss) { return each.token < loss; })) continue;
    findings.add("kept",
                 fmt::format("the primary with the token {} overwrites the write {} of partition {}", found->second,
                             each.write, partition),
                 {fmt::format("{}: acknowledged with the token {}", verify::describe(each.when), each.token)});
    return;
  }
}

}  // namespace

std::vector<Violation> check_placement_data(const std::vector<PartitionWrites>& partitions) {
  Findings findings;
  for (size_t partition = 0; partition < partitions.size(); ++partition) {
    const PartitionWrites& history = partitions[partition];
    for (const PartitionWrites::Copy& copy : history.copies) check_copy(partition, history, copy, findings);
    if (history.old_disk_can_be_alone) check_overwrites(partition, history, findings);
    if (history.has_stopped && history.timeouts.empty() && history.rolled_back.empty()) {
      findings.add(
          "stop", fmt::format("partition {} has stopped, although no write was lost", partition),
          {fmt::format("{} acknowledged writes, no timeout, and no disk that went back", history.acknowledged.size())});
    }
    for (const Instant told : history.told_new) {
      if (history.acknowledged.empty() || told <= history.acknowledged.front().when) continue;
      findings.add(
          "new", fmt::format("partition {} is called new at {}", partition, verify::describe(told)),
          {fmt::format("{}: the first acknowledged write", verify::describe(history.acknowledged.front().when))});
    }
  }
  return findings.take();
}

}  // namespace witan::verify
