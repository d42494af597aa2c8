// The holders in the status of a placement.
#pragma once

#include <optional>
#include <string>

#include "recipes/placement/board.h"
#include "witan/placement.h"

namespace witan::library {

// Both functions require a board that has reviewed its participants.
DataStatus::Partition partition_data_status(const placement::Board& board, placement::PartitionId partition);

// Returns the line of PlacementStatus::problems if partitions of a strict placement wait for their holders.
std::optional<std::string> waiting_problem(const placement::Board& board);

}  // namespace witan::library
