// The holders and epochs of a placement as text. All functions are pure. The caller escapes the results, except for
// those in complete lines.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "witan/placement.h"

namespace witan::cli {

// Whether the partition has started without a holder since its first start.
bool has_new_epoch(const PartitionData& data);
// Whether the partition belongs to a strict placement, and has too few holders online to acknowledge a write.
bool lacks_holders(const DataStatus& status, size_t partition);

// The remarks for the row of a partition. Outside strict placements, they name the holders only if these differ from
// the replicas that serve.
std::vector<std::string> data_remarks(const DataStatus& status, size_t partition);
// The numbers of the partitions that wait, lack holders or have a new epoch, each after "; ".
std::string data_summary(const DataStatus& status);
// One note for each partition that waits for a holder.
std::vector<std::string> waiting_notes(const DataStatus& status);
// One note for each partition whose lost writes may still be on a former holder.
std::vector<std::string> epoch_notes(const DataStatus& status);

// The epoch, the holders, the former holders and the cause of a wait, in complete lines.
std::string partition_data_text(const DataStatus::Partition& partition);
// For scripts: a complete line for each holder, with the id, a tab and the address.
std::string holder_lines(const std::vector<Holder>& holders);

}  // namespace witan::cli
