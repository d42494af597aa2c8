// The operator's acceptance of a loss of data in a strict placement (rule P8). No I/O.
//
// A strict partition stays offline rather than start without its *holders*, the participants that have its data. These
// transactions end that wait. A *skipped* holder was absent when a timeout promoted another holder (comparison.h).
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/connection/messages.h"
#include "recipes/placement/board.h"

namespace witan::placement {

// Whether the partition of the view gets no primary before a holder returns, or an operator gives the holders up.
bool waits_for_holders(const Board& board, const Partition& partition, const PartitionView& view);

// Returns the transaction that gives up the holders for which a partition waits or has stopped; none if there
// are no such holders. The transaction fails if an awaited holder has returned after `read_at`, the board's revision.
std::optional<client::TxnRequest> loss_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  client::Revision read_at);

// Returns, by id, the transactions that give up the absent participants. Each fails if its participant has returned.
std::map<std::string, client::TxnRequest> absence_acceptances(const Board& board, const Keys& keys);

// Returns the transaction that gives up a skipped holder which has not returned; none if `id` is no such holder.
std::optional<client::TxnRequest> skip_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  const std::string& id);

// Returns the transaction that makes a skipped holder with newer data the only holder; none if `id` is no such holder.
// The transaction fails until the primary has stepped down.
std::optional<client::TxnRequest> return_to_holder(const Board& board, const Keys& keys, PartitionId partition,
                                                   const std::string& id);

// Returns the transaction that ends the wait of a partition with Board::has_restored_holders(). The participant `id`
// becomes the only holder; an empty `id` keeps the holders. Errors: Refused if the partition does not wait, NotFound if
// the participant does not run, so that its storage is unknown.
Result<client::TxnRequest> confirmation_of_holders(const Board& board, const Keys& keys, PartitionId partition,
                                                   const std::string& id);

}  // namespace witan::placement
