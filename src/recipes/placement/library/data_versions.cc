// DataVersions: the operator's calls for a placement that promotes the replica with the newest data
// (recipes/placement/comparison.h). A *holder* is a participant that has a partition's data, and a *skipped* holder was
// absent when a timeout promoted another holder. A *survey* is a snapshot of all keys of the placement.
#include "witan/data_versions.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "recipes/placement/library/extensions.h"
#include "recipes/placement/loss.h"

namespace witan {

DataVersions::DataVersions(Placement placement) : placement_(std::move(placement)) {}

Result<> DataVersions::enable(std::optional<std::chrono::nanoseconds> timeout) const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  return change_extensions(access, [&](placement::Extensions& extensions) {
    extensions.compares_versions = true;
    extensions.trusts_holders = false;
    if (timeout) extensions.holder_timeout = library::placement_span(*timeout);
  });
}

Result<> DataVersions::disable() const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  const bool is_strict = TRY(library::read_definition(*access.engine, access.keys)).definition.is_strict();
  return change_extensions(access, [&](placement::Extensions& extensions) {
    extensions.compares_versions = false;
    extensions.trusts_holders = is_strict;
    extensions.holder_timeout = {};
  });
}

Result<VersionStatus> DataVersions::status() const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  const auto survey = TRY(access.survey());
  const placement::Board& board = survey->board();
  const placement::Extensions& extensions = board.definition().extensions;
  VersionStatus made{.enabled = extensions.compares_versions, .timeout = extensions.holder_timeout};
  for (size_t partition = 0; partition < board.partitions().size(); ++partition) {
    const std::optional<placement::Holders> holders = board.view_of(board.partitions()[partition]).holders;
    if (!holders || !holders->versions) continue;
    made.timeouts += std::min(holders->versions->timeouts, INT64_MAX - made.timeouts);
    for (const auto& [holder, base, newer] : holders->versions->skipped) {
      made.skipped.push_back({static_cast<int>(partition), holder.id, holder.storage, {base.token, base.sequence}, {}});
      if (newer) made.skipped.back().newer = DataVersion{newer->token, newer->sequence};
    }
  }
  return made;
}

Result<> DataVersions::keep_data_of(int partition, const std::string& id) const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  TRY(placement::check_id(id));
  const auto survey = TRY(access.survey());
  TRY(placement::check_partition(survey->board().definition(), partition));
  const auto request =
      return_to_holder(survey->board(), access.keys, static_cast<placement::PartitionId>(partition), id);
  if (!request) {
    return fail(Code::Refused, fmt::format("nothing was changed, because {} has reported no newer data of partition {}",
                                           id, partition));
  }
  if (TRY(run_placement_txn(*access.engine, *request)).succeeded) return {};
  return fail(Code::Refused,
              fmt::format("nothing was changed, because partition {} is still stopping: try again", partition));
}

Result<int> DataVersions::give_up(const std::string& id) const {
  const auto access = TRY(library::PlacementAccess::of(placement_));
  TRY(placement::check_id(id));
  int count = 0;
  // A primary can change its holders after the survey, which then has to be repeated.
  for (bool is_done = false; !is_done;) {
    is_done = true;
    const auto survey = TRY(access.survey());
    for (placement::PartitionId each = 0; each < survey->board().partitions().size(); ++each) {
      const auto request = skip_acceptance(survey->board(), access.keys, each, id);
      if (!request) continue;
      const bool succeeded = TRY(run_placement_txn(*access.engine, *request)).succeeded;
      count += succeeded ? 1 : 0;
      is_done = is_done && succeeded;
    }
  }
  return count;
}

}  // namespace witan
