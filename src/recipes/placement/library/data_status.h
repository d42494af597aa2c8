// The holders in the status of a placement.
#pragma once

#include <string>
#include <vector>

#include "recipes/placement/board.h"
#include "witan/placement.h"

namespace witan::library {

// Both functions require a board that has reviewed its participants.
DataStatus::Partition partition_data_status(const placement::Board& board, placement::PartitionId partition);

struct DataSummary {
  std::vector<std::string> problems;  // of each kind, the first partition and the number of all
  bool awaits_answers = false;        // a participant has yet to report a version
};
// The summary is empty unless the placement is strict.
DataSummary summarize_data(const placement::Board& board);

}  // namespace witan::library
