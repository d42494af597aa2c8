// Physical compaction: removes, in slices, the versions that logical compaction has already hidden (core S2, S4).
#include <algorithm>

#include "core/store/state.h"
#include "core/store/store.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

// Starts a run. A run walks the history from the end of the previous run to a fixed target and trims the chains of the
// keys that changed, because only these can contain hidden versions. The batch at the target stays in the history,
// because a watch may start at the compacted revision (etcd #18089, #19179). The next run walks that batch again and
// then removes a deletion at exactly that revision.
void start_run(State& state) {
  Revision target = state.compacted;
  if (const std::optional<Revision> pinned = state.pins.lowest()) target = std::min(target, *pinned);
  if (target <= state.trimmed) return;
  state.trimming = {.target = target, .at = std::max(state.history.first(), state.trimmed)};
}

void trim_key(State& state, std::string_view key) {
  Index::Place place = state.index.find(key);
  if (!place.found()) return;  // erased when an earlier change of the key was visited
  place.chain().trim(state.trimming.target);
  if (place.chain().empty()) state.index.erase(place);
}

}  // namespace

bool Store::compact_step(size_t budget) {
  State& state = *state_;
  State::Trimming& run = state.trimming;
  if (run.target == Revision(0)) start_run(state);
  if (run.target == Revision(0)) return false;
  for (size_t work = 0; run.at <= std::min(run.target, state.history.last()); ++work) {
    if (work >= std::max<size_t>(budget, 1)) return true;
    const bool dropped = state.znode_history.drop_one(run.at);
    if (dropped) continue;
    const ChangeBatch& batch = *state.history.at(run.at).batch;
    if (run.change < batch.changes.size()) {
      trim_key(state, batch.changes[run.change++].key);
      continue;
    }
    run.change = 0;
    run.at = batch.revision + 1;
    if (run.at <= run.target) state.history.drop_first();
  }
  if (run.target >= state.history.first()) state.history.forget_before();
  state.trimmed = run.target;
  run = {};
  return state.compacted > state.trimmed && (!state.pins.lowest() || *state.pins.lowest() > state.trimmed);
}

}  // namespace witan::store
