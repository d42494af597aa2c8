// apply_revert(): executes the command Revert (core U1). Internal to this module.
//
// A Revert is one page of `witan undo`: keys with the earlier contents that services/undo/planner.h has read from the
// history or a backup. Each key is a compare-and-swap of its own. A key that has changed since the plan is skipped, and
// all other keys are written in one revision.
#pragma once

#include <cstdint>
#include "core/store/batch_writer.h"
#include "core/store/command.h"
#include "core/store/state.h"

namespace witan::store {

inline constexpr int64_t kBytesOfRow = 120;  // of a lease or a directory (core S3)

// The bytes that count for the memory quota, without the history, which a compaction frees. Access lists are left
// out, too, because their memory depends on the build, and apply must be equal on all members (core C3).
int64_t present_memory(const State& state);

// Estimates by how many bytes the item changes present_memory(). Counts only the key and its value, so new directories
// count from the next command on.
int64_t growth_of(const State& state, const RevertedKey& item);

// True if a NOSPACE alarm does not block the command. Below feature level 11, the command may only delete. From that
// level on, the data must not grow, or must fit afterwards into the memory quota or Revert::memory_ceiling.
bool passes_nospace(const State& state, const Revert& revert);

// Requires that the rights of the caller were checked. Failures, which change nothing: BadArguments, PrefixIsFull.
OrFailure<RevertResult> apply_revert(const State& state, const Revert& revert, BatchWriter& writer);

}  // namespace witan::store
