#include "recipes/placement/library/data_status.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/shell_word.h"
#include "recipes/placement/library/conversions.h"
#include "recipes/placement/loss.h"
#include "recipes/placement/tracking.h"

namespace witan::library {
namespace {

placement::LocatedHolder locate_holder(const placement::Board& board, const placement::Partition& partition,
                                       const placement::Holder& holder) {
  const placement::MemberRef member = present_member(holder, board.participants());
  if (member == nullptr) return {holder};
  placement::LocatedHolder located{holder, member->incarnation(), member->profile()->address};
  const placement::Model& model = board.definition().model;
  const placement::ReplicaKeys* replica = partition.replica_of(*member);
  if (replica == nullptr || !model.serves(replica->state)) return located;
  located.state = model.name(replica->state);
  located.primary = replica->state == 0 && model.has_primary();
  return located;
}

// The command that makes a strict partition go on without the data for which the partition has stopped.
std::string loss_command(const placement::Board& board, placement::PartitionId partition) {
  return fmt::format("`witan placement set {} --accept-data-loss {}`", shell_word(board.keys().name()), partition);
}

// The operator's two choices for a stopped partition.
std::string stop_remedy(const placement::Board& board, placement::PartitionId partition,
                        const placement::VersionRecord& record) {
  const std::string& id = std::ranges::max_element(record.skipped, {}, &placement::SkippedHolder::newer)->holder.id;
  return fmt::format(
      "save the data of both, and then keep the data of {} (`witan placement versions {} --keep {}`), or accept its "
      "loss ({})",
      id, shell_word(board.keys().name()), shell_word(fmt::format("{}={}", partition, id)),
      loss_command(board, partition));
}

// Returns the empty text for a partition that does not wait.
std::string waiting_text(const placement::Board& board, placement::PartitionId partition,
                         const placement::PartitionView& view) {
  if (board.has_restored_holders(board.partitions()[partition])) {
    return fmt::format(
        "a restore may have rolled the record of its holders back: find the newest data, and run `witan "
        "placement confirm-holders {}`",
        shell_word(board.keys().name()));
  }
  const std::optional<placement::Holders>& holders = view.holders;
  const std::string& obstacle = view.comparison.obstacle;
  if (view.comparison.state == placement::Comparison::State::Stopped) {
    return fmt::format("{}: {}", obstacle, stop_remedy(board, partition, *holders->versions));
  }
  if (!waits_for_holders(board, board.partitions()[partition], view)) return {};
  if (!obstacle.empty())
    return obstacle + ": start the missing holders, repair and restart the others, or accept the loss of data";
  if (!holders) return "the record of its holders is missing or unreadable: put the value back, or accept the loss";
  std::vector<std::string> causes;
  causes.reserve(holders->current.size());
  for (const placement::Holder& holder : holders->current) {
    causes.push_back(fmt::format("{} {}", holder.id, hindrance_of(holder, board.participants())));
  }
  return fmt::format(
      "no holder can serve ({}): bring a holder back, or {}", fmt::join(causes, ", "),
      board.definition().keeps_waiting_for(*holders) ? "accept the loss of data" : "wait for the end of the delay");
}

std::string skipped_text(const placement::Board& board, const placement::PartitionView& view) {
  if (!view.holders || !view.holders->versions) return {};
  std::vector<std::string> ids;
  for (const placement::SkippedHolder& each : view.holders->versions->skipped) {
    if (!each.newer) ids.push_back(each.holder.id);
  }
  if (ids.empty()) return {};
  return fmt::format(
      "{}, so acknowledged writes may be missing: bring the holders back, or give each up (`witan placement versions "
      "{} --give-up {}`)",
      fmt::join(ids, ", "), shell_word(board.keys().name()), shell_word(ids.front()));
}

// One kind of problem, over all partitions.
struct PartitionProblem {
  void add(placement::PartitionId partition, const std::string& its_text) {
    if (its_text.empty()) return;
    ++count;
    if (count > 1) return;
    first = partition;
    text = its_text;
  }

  std::string_view verb;
  size_t count = 0;
  placement::PartitionId first = 0;
  std::string text{};
};

}  // namespace

DataStatus::Partition partition_data_status(const placement::Board& board, placement::PartitionId partition) {
  const placement::Board::Entry& entry = board.partitions()[partition];
  const placement::PartitionView view = board.view_of(entry);
  const placement::Holders record = view.holders.value_or(placement::Holders{.epoch = 1});
  std::vector<placement::LocatedHolder> located;
  located.reserve(record.current.size());
  for (const placement::Holder& holder : record.current) located.push_back(locate_holder(board, entry, holder));
  return {.data = partition_data(record, located), .waiting = waiting_text(board, partition, view)};
}

DataSummary summarize_data(const placement::Board& board) {
  DataSummary summary;
  const placement::Definition& definition = board.definition();
  PartitionProblem waiting{"waits, because"};
  PartitionProblem skipping{"has used its timeout and goes on without"};
  PartitionProblem unreadable{"gets no version from"};
  for (placement::PartitionId partition = 0; partition < board.partitions().size(); ++partition) {
    const placement::Board::Entry& entry = board.partitions()[partition];
    // A partition without declared data waits only during the delay, which is no problem.
    const bool has_data = definition.is_strict() || (entry.holders && definition.keeps_waiting_for(*entry.holders));
    if (!has_data && !board.has_restored_holders(entry)) continue;
    const placement::PartitionView view = board.view_of(entry);
    waiting.add(partition, waiting_text(board, partition, view));
    skipping.add(partition, skipped_text(board, view));
    std::string error;
    for (const placement::InquiryKey& key : entry.inquiries) {
      if (!key.inquiry.error.empty()) error = key.member->id + ": " + key.inquiry.error;
      if (!key.inquiry.version && key.inquiry.error.empty()) summary.awaits_answers = true;
    }
    unreadable.add(partition, error);
  }
  for (const PartitionProblem& each : {waiting, skipping, unreadable}) {
    if (each.count == 0) continue;
    summary.problems.push_back(
        fmt::format("partition {} ({} in all) {} {}", each.first, each.count, each.verb, each.text));
  }
  return summary;
}

}  // namespace witan::library
