#include "recipes/placement/loss.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "recipes/placement/tracking.h"

namespace witan::placement {

namespace {

// Returns the transaction that stores `next`, unless the definition or the holders have changed.
client::TxnRequest holders_replacement(const Board& board, const Keys& keys, PartitionId partition,
                                       const Holders& next) {
  constexpr auto kEqual = client::CompareResult::Equal;
  const std::string key = keys.holders(partition);
  return {.compare = {client::Compare::mod_revision(keys.definition(), kEqual, board.definition_modified()),
                      client::Compare::mod_revision(key, kEqual, board.partitions()[partition].holders_modified)},
          .success = {{client::PutRequest{.key = key, .value = encode(next)}}},
          .use_reserve = true};
}

client::Compare has_no_primary(const Board& board, const Keys& keys, PartitionId partition) {
  const std::string slot = keys.slot(partition, board.definition().model.name(0), 0);
  return client::Compare::create_revision(slot, client::CompareResult::Equal, 0);
}

}  // namespace

bool waits_for_holders(const Board& board, const Partition& partition, const PartitionView& view) {
  if (view.holders && view.holders->versions) return view.comparison.state == Comparison::State::Waiting;
  return supply_of(partition, view.holders, board.participants(), board.definition()) == Supply::Awaited;
}

std::map<std::string, client::TxnRequest> absence_acceptances(const Board& board, const Keys& keys) {
  std::map<std::string, client::TxnRequest> requests;
  for (const auto& [id, member] : board.participants().members()) {
    if (member->live() != nullptr || member->record_modified == 0) continue;
    const std::string registrations = keys.live(id) + "/";
    client::Compare is_absent = client::Compare::create_revision(registrations, client::CompareResult::Equal, 0);
    is_absent.range_end = client::prefix_end(registrations);
    requests[id] = {.compare = {is_absent}, .success = {{client::DeleteRangeRequest{.key = keys.member(id)}}}};
  }
  return requests;
}

std::optional<client::TxnRequest> loss_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  client::Revision read_at) {
  const Board::Entry& entry = board.partitions()[partition];
  const PartitionView view = board.view_of(entry);
  const Holders before = view.holders.value_or(Holders{.epoch = 1});
  const bool waits = waits_for_holders(board, entry, view);
  if (!waits && view.comparison.state != Comparison::State::Stopped) return {};

  Holders next = before;
  std::vector<client::Compare> conditions;
  if (waits) {
    conditions.push_back(has_no_primary(board, keys, partition));
    // The last holder goes first, so that the former holders have the order of the holders.
    for (const Holder& holder : before.current | std::views::reverse) {
      if (std::ranges::count(view.comparison.available, holder.id) > 0) continue;
      const std::string registrations = keys.live(holder.id) + "/";
      conditions.push_back(client::Compare::create_revision(registrations, client::CompareResult::Less, read_at + 1));
      conditions.back().range_end = client::prefix_end(registrations);
      next.remove(holder.id);
    }
    if (next.versions) next.versions->promoted = {};
  }
  // Holders that have not returned yet stay protected, unless no data is left to compare them with.
  const auto is_given_up = [&](const SkippedHolder& each) { return each.newer || next.current.empty(); };
  if (next.versions) std::erase_if(next.versions->skipped, is_given_up);
  // Without holders, the claim of the next primary begins the epoch.
  if (!next.current.empty()) next.epoch = next.next_epoch();
  client::TxnRequest request = holders_replacement(board, keys, partition, next);
  request.compare.insert(request.compare.end(), conditions.begin(), conditions.end());
  return request;
}

// The primary may keep running, because the new epoch only tells the former holders to save their data.
std::optional<client::TxnRequest> skip_acceptance(const Board& board, const Keys& keys, PartitionId partition,
                                                  const std::string& id) {
  Holders next = board.view_of(board.partitions()[partition]).holders.value_or(Holders());
  if (!next.versions) return {};
  const size_t erased = std::erase_if(next.versions->skipped,
                                      [&](const SkippedHolder& each) { return each.holder.id == id && !each.newer; });
  if (erased == 0) return {};
  next.epoch = next.next_epoch();
  return holders_replacement(board, keys, partition, next);
}

std::optional<client::TxnRequest> return_to_holder(const Board& board, const Keys& keys, PartitionId partition,
                                                   const std::string& id) {
  Holders next = board.view_of(board.partitions()[partition]).holders.value_or(Holders());
  if (!next.versions) return {};
  std::vector<SkippedHolder>& skipped = next.versions->skipped;
  const auto found =
      std::ranges::find_if(skipped, [&](const SkippedHolder& each) { return each.newer && each.holder.id == id; });
  if (found == skipped.end()) return {};
  const Version kept = *found->newer;
  next.begin_epoch(found->holder);
  next.versions->promoted = kept;
  // Another skipped holder may have still newer data.
  std::erase_if(skipped, [&](const SkippedHolder& each) { return each.newer && *each.newer <= kept; });
  for (SkippedHolder& each : skipped) each.base = kept;
  client::TxnRequest request = holders_replacement(board, keys, partition, next);
  request.compare.push_back(has_no_primary(board, keys, partition));
  return request;
}

// The epoch stays, because the operator vouches that no write is lost.
Result<client::TxnRequest> confirmation_of_holders(const Board& board, const Keys& keys, PartitionId partition,
                                                   const std::string& id) {
  const Board::Entry& entry = board.partitions()[partition];
  if (!board.has_restored_holders(entry)) {
    return fail(Code::Refused, fmt::format("partition {} does not wait for a confirmation", partition));
  }
  Holders next = entry.holders.value_or(Holders());
  if (!id.empty()) {
    const MemberRef member = board.participants().find(id);
    if (member == nullptr || member->live() == nullptr) {
      return fail(Code::NotFound, fmt::format("the participant {} does not run: start it first", shortened(id)));
    }
    next.remove_all();
    next.epoch = std::max<Epoch>(next.epoch, 1);
    next.admit(member->as_holder());
  }
  return holders_replacement(board, keys, partition, next);
}

}  // namespace witan::placement
