#include "recipes/placement/library/extensions.h"

#include <string>

#include <fmt/format.h>

#include "recipes/placement/library/conversions.h"

namespace witan::library {
namespace {

// Errors: Refused while only the comparison of versions keeps a holder's data from being overwritten.
Result<> check_all_compared(const PlacementAccess& access) {
  const auto survey = TRY(access.survey());
  const placement::Board& board = survey->board();
  for (size_t partition = 0; partition < board.partitions().size(); ++partition) {
    const placement::PartitionView view = board.view_of(board.partitions()[partition]);
    if (!view.holders || !view.holders->versions) continue;
    if (view.comparison.state == placement::Comparison::State::Done && view.holders->versions->skipped.empty())
      continue;
    return fail(Code::Refused, fmt::format("nothing was changed, because the holders of partition {} have yet to be "
                                           "compared: bring them back, or give them up",
                                           partition));
  }
  return {};
}

}  // namespace

Result<PlacementAccess> PlacementAccess::of(const Placement& placement) {
  placement::Keys checked = TRY(placement_keys(placement.name_));
  return PlacementAccess{placement.engine_, std::move(checked)};
}

// A running program keeps the last definition that it can read, so the new format alone does not stop an old program.
Result<> check_programs(const PlacementAccess& access, const placement::Extensions& present,
                        const placement::Extensions& next) {
  const bool adds_versions = next.compares_versions && !present.compares_versions;
  if (!adds_versions && (!next.has_weights() || present.has_weights())) return {};
  const std::vector<std::string> unfit = TRY(access.survey())->unfit_programs(next);
  if (unfit.empty()) return {};
  return fail(Code::Refused, fmt::format("nothing was changed, because {}", unfit.front()));
}

Result<> change_extensions(const PlacementAccess& access, const std::function<void(placement::Extensions&)>& change) {
  const placement::Keys& keys = access.keys;
  while (true) {
    const StoredDefinition stored = TRY(read_definition(*access.engine, keys));
    placement::Definition next = stored.definition;
    change(next.extensions);
    TRY(placement::check(next));
    if (next == stored.definition) return {};
    TRY(check_programs(access, stored.definition.extensions, next.extensions));
    client::TxnRequest request{
        .compare = {client::Compare::mod_revision(keys.definition(), client::CompareResult::Equal, stored.modified)},
        .success = {{client::PutRequest{.key = keys.definition(), .value = encode(next)}}}};
    // No program may have joined since the check.
    for (const std::string& prefix : {keys.lives(), keys.election() + "/"}) {
      request.compare.push_back(
          client::Compare::create_revision(prefix, client::CompareResult::Less, stored.read_at + 1));
      request.compare.back().range_end = client::prefix_end(prefix);
    }
    if (stored.definition.extensions.compares_versions && !next.extensions.compares_versions) {
      TRY(check_all_compared(access));
      // No partition may have skipped a holder, or have stopped, since that check.
      request.compare.push_back(
          client::Compare::mod_revision(keys.holders(), client::CompareResult::Less, stored.read_at + 1));
      request.compare.back().range_end = client::prefix_end(keys.holders());
    }
    if (TRY(run_placement_txn(*access.engine, request)).succeeded) return {};
  }
}

}  // namespace witan::library
