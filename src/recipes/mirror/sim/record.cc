#include "recipes/mirror/sim/record.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "recipes/mirror/checkpoint.h"
#include "simulation/sim/workload.h"

namespace witan::sim {

MirrorRecord::MirrorRecord()
    : history{.source = std::string(kLibraryPrefix) + "source/", .copy = std::string(kLibraryPrefix) + "copy/"},
      writes{.sides = {std::string(kLibraryPrefix) + "east/", std::string(kLibraryPrefix) + "west/"},
             .conflicts = std::string(wire::kMirrorConflicts)} {}

bool MirrorRecord::is_complete(const verify::Truth& truth) const {
  const int64_t now = truth.revision();
  const std::optional<verify::Version> stored = truth.at(mirror::checkpoint_key(history.copy), now);
  if (!stored) return false;
  const mirror::Checkpoint checkpoint = mirror::decode_checkpoint(stored->value).value();
  if (checkpoint.revision == 0 || checkpoint.partial) return false;
  return history.differences(truth, {.source = now, .copy = now}).empty();
}

std::vector<verify::Violation> MirrorRecord::check(const verify::Truth& truth) const {
  const std::string key = mirror::checkpoint_key(history.copy);
  verify::MirrorHistory whole = history;
  verify::WriteHistory all_writes = writes;
  const std::array side_checkpoints{mirror::checkpoint_key(writes.sides[0]), mirror::checkpoint_key(writes.sides[1])};
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    for (const verify::Change& change : truth.changes(revision)) {
      if (std::ranges::contains(side_checkpoints, change.key)) all_writes.mirror_revisions.insert(revision);
      if (change.key != key) continue;
      const mirror::Checkpoint checkpoint = mirror::decode_checkpoint(change.after.value().value).value();
      whole.checkpoints[revision] = {.revision = checkpoint.revision, .partial = checkpoint.partial};
    }
  }
  std::vector<verify::Violation> violations = verify::check_mirror(truth, whole);
  for (verify::Violation& each : verify::check_promotions(truth, failovers)) violations.push_back(std::move(each));
  for (verify::Violation& each : verify::check_writes(truth, all_writes)) violations.push_back(std::move(each));
  return violations;
}

}  // namespace witan::sim
