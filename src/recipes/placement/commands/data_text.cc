#include "recipes/placement/commands/data_text.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/printable.h"
#include "recipes/placement/commands/spec.h"
#include "recipes/placement/commands/status_text.h"

namespace witan::cli {
namespace {

std::string holder_text(const Holder& holder) {
  std::string condition = holder.state;
  if (condition.empty()) condition = holder.present ? "not online" : "absent";
  if (!holder.storage.empty()) condition += ", storage " + holder.storage;
  return fmt::format("{} ({})", holder.id, condition);
}

std::string former_holder_text(const FormerHolder& former) {
  const std::string storage = former.storage.empty() ? "" : ", storage " + former.storage;
  return fmt::format("{} (epoch {}{})", former.id, former.epoch, storage);
}

// A line with a label, aligned with the summary of a placement.
std::string labelled_line(std::string_view label, std::string_view text) {
  return fmt::format("{:13}{}\n", label, printable(text));
}

}  // namespace

bool has_new_epoch(const PartitionData& data) { return data.epoch > 1; }

bool lacks_holders(const DataStatus& status, size_t partition) {
  const auto is_online = [](const Holder& holder) { return !holder.state.empty(); };
  const auto online = std::ranges::count_if(status.partitions[partition].data.holders, is_online);
  return status.durability.strict && online < status.durability.min_holders;
}

std::vector<std::string> data_remarks(const DataStatus& status, size_t partition) {
  const auto& [data, waiting] = status.partitions[partition];
  std::set<std::string> holders;
  for (const Holder& holder : data.holders) holders.insert(holder.id);
  std::set<std::string> serving;
  for (const PlacementStatus::Replica& replica : status.placement.partitions[partition].replicas) {
    if (replica_serves(status.placement.spec.model, replica)) serving.insert(replica.participant);
  }

  std::vector<std::string> remarks;
  if (!holders.empty() && (status.durability.strict || holders != serving)) {
    remarks.push_back(fmt::format("holders {}", fmt::join(holders, ",")));
  }
  if (!waiting.empty()) {
    remarks.emplace_back("waits for a holder");
  } else if (lacks_holders(status, partition)) {
    remarks.emplace_back("too few holders for writes");
  }
  if (has_new_epoch(data)) remarks.push_back(fmt::format("epoch {}", data.epoch));
  return remarks;
}

std::string data_summary(const DataStatus& status) {
  size_t waiting = 0;
  size_t lacking = 0;
  size_t restarted = 0;
  for (size_t number = 0; number < status.partitions.size(); ++number) {
    if (!status.partitions[number].waiting.empty()) {
      ++waiting;
    } else if (lacks_holders(status, number)) {
      ++lacking;
    }
    if (has_new_epoch(status.partitions[number].data)) ++restarted;
  }
  std::string out;
  if (waiting > 0) out += fmt::format("; {} waiting for a holder", counted(waiting, "partition"));
  if (lacking > 0) out += fmt::format("; {} with too few holders for writes", counted(lacking, "partition"));
  if (restarted > 0) out += fmt::format("; {} started again without a holder", counted(restarted, "partition"));
  return out;
}

std::vector<std::string> waiting_notes(const DataStatus& status) {
  std::vector<std::string> notes;
  for (size_t number = 0; number < status.partitions.size(); ++number) {
    const std::string& waiting = status.partitions[number].waiting;
    if (!waiting.empty()) notes.push_back(fmt::format("partition {}: {}", number, waiting));
  }
  return notes;
}

std::vector<std::string> epoch_notes(const DataStatus& status) {
  std::vector<std::string> notes;
  for (size_t number = 0; number < status.partitions.size(); ++number) {
    const PartitionData& data = status.partitions[number].data;
    std::vector<std::string> earlier;
    for (const FormerHolder& former : data.former) {
      if (former.epoch < data.epoch) earlier.push_back(former_holder_text(former));
    }
    if (earlier.empty()) continue;
    notes.push_back(fmt::format("partition {} is in epoch {}; lost writes may be on {}", number, data.epoch,
                                fmt::join(earlier, ", ")));
  }
  return notes;
}

std::string partition_data_text(const DataStatus::Partition& partition) {
  const PartitionData& data = partition.data;
  std::string epoch = std::to_string(data.epoch);
  if (data.epoch == 0) epoch = "none; the partition is new";
  if (has_new_epoch(data)) epoch += "; the partition started again without a holder, so writes may be lost";

  std::string out = labelled_line("epoch:", epoch);
  for (const Holder& holder : data.holders) out += labelled_line("holder:", holder_text(holder));
  for (const FormerHolder& former : data.former) out += labelled_line("former:", former_holder_text(former));
  if (!partition.waiting.empty()) out += labelled_line("waiting:", partition.waiting);
  return out;
}

std::string holder_lines(const std::vector<Holder>& holders) {
  std::string out;
  for (const Holder& holder : holders) out += fmt::format("{}\t{}\n", printable(holder.id), printable(holder.address));
  return out;
}

}  // namespace witan::cli
