// The operator's acceptance of a loss of data in a strict placement (rule P8). No I/O.
#pragma once

#include <optional>

#include "client/connection/messages.h"
#include "recipes/placement/board.h"

namespace witan::placement {

// Returns the transaction that gives up the holders of a partition, if the partition waits. The transaction fails if a
// holder has returned after `read_at`, the revision of the board.
std::optional<client::TxnRequest> loss_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  client::Revision read_at);

}  // namespace witan::placement
