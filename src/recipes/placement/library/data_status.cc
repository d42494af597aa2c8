#include "recipes/placement/library/data_status.h"

#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "recipes/placement/library/conversions.h"
#include "recipes/placement/tracking.h"

namespace witan::library {
namespace {

bool waits_for_holder(const placement::Board& board, const placement::Partition& partition,
                      const std::optional<placement::Holders>& holders) {
  return supply_of(partition, holders, board.participants(), board.definition()) == placement::Supply::Awaited;
}

placement::LocatedHolder locate_holder(const placement::Board& board, const placement::Partition& partition,
                                       const placement::Holder& holder) {
  const placement::MemberRef member = present_member(holder, board.participants(), board.definition());
  if (member == nullptr) return {holder};
  placement::LocatedHolder located{holder, member->incarnation(), member->profile()->address};
  const placement::Model& model = board.definition().model;
  const placement::ReplicaKeys* replica = partition.replica_of(*member);
  if (replica == nullptr || !model.serves(replica->state)) return located;
  located.state = model.name(replica->state);
  located.primary = replica->state == 0 && model.has_primary();
  return located;
}

// Requires a holder of a partition that waits.
const char* hindrance_of(const placement::Board& board, const placement::Holder& holder) {
  const placement::MemberRef member = board.participants().find(holder.id);
  if (member == nullptr || member->live() == nullptr) return "is absent";
  if (!matches(holder, member->as_holder(), board.definition().strictness)) return "runs with another storage";
  return member->standing() == placement::Standing::Leaving ? "is stopping" : "has failed and needs a reset";
}

std::string waiting_text(const placement::Board& board, const std::optional<placement::Holders>& holders) {
  if (!holders) return "the record of its holders is missing or unreadable: put the value back, or accept the loss";
  std::vector<std::string> causes;
  causes.reserve(holders->current.size());
  for (const placement::Holder& holder : holders->current) {
    causes.push_back(fmt::format("{} {}", holder.id, hindrance_of(board, holder)));
  }
  return fmt::format("no holder can serve ({}): bring a holder back, or {}", fmt::join(causes, ", "),
                     board.definition().is_strict() ? "accept the loss of data" : "wait for the end of the delay");
}

}  // namespace

DataStatus::Partition partition_data_status(const placement::Board& board, placement::PartitionId partition) {
  const placement::Partition& entry = board.partitions()[partition];
  const std::optional<placement::Holders> holders = track_holders(entry, board.definition());
  const placement::Holders record = holders.value_or(placement::Holders{.epoch = 1});
  std::vector<placement::LocatedHolder> located;
  located.reserve(record.current.size());
  for (const placement::Holder& holder : record.current) located.push_back(locate_holder(board, entry, holder));
  return {.data = partition_data(record, located),
          .waiting = waits_for_holder(board, entry, holders) ? waiting_text(board, holders) : ""};
}

std::optional<std::string> waiting_problem(const placement::Board& board) {
  if (!board.definition().is_strict()) return {};
  std::vector<placement::PartitionId> waiting;
  for (placement::PartitionId partition = 0; partition < board.partitions().size(); ++partition) {
    const placement::Partition& entry = board.partitions()[partition];
    if (waits_for_holder(board, entry, track_holders(entry, board.definition()))) waiting.push_back(partition);
  }
  if (waiting.empty()) return {};
  return fmt::format("partition {} ({} in all) waits, because {}", waiting.front(), waiting.size(),
                     partition_data_status(board, waiting.front()).waiting);
}

}  // namespace witan::library
