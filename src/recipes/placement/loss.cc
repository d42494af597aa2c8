#include "recipes/placement/loss.h"

#include <string>

#include "recipes/placement/tracking.h"

namespace witan::placement {

std::optional<client::TxnRequest> loss_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  client::Revision read_at) {
  using client::Compare;
  using client::CompareResult;
  const Partition& entry = board.partitions()[partition];
  const std::optional<Holders> holders = track_holders(entry, board.definition());
  if (supply_of(entry, holders, board.participants(), board.definition()) != Supply::Awaited) return {};
  Holders next = holders.value_or(Holders{.epoch = 1});
  const std::string slot = keys.slot(partition, board.definition().model.name(0), 0);
  client::TxnRequest request{
      .compare = {Compare::mod_revision(keys.definition(), CompareResult::Equal, board.definition_modified()),
                  Compare::mod_revision(keys.holders(partition), CompareResult::Equal, entry.holders_modified),
                  Compare::create_revision(slot, CompareResult::Equal, 0)}};
  for (const Holder& holder : next.current) {
    const std::string registrations = keys.live(holder.id) + "/";
    request.compare.push_back(Compare::create_revision(registrations, CompareResult::Less, read_at + 1));
    request.compare.back().range_end = client::prefix_end(registrations);
  }
  next.remove_all();
  request.success.push_back({client::PutRequest{.key = keys.holders(partition), .value = encode(next)}});
  request.use_reserve = true;
  return request;
}

}  // namespace witan::placement
