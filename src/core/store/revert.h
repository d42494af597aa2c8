// apply_revert(): executes the command Revert (core U1). Internal to this module.
#pragma once

#include <cstdint>
#include "core/store/batch_writer.h"
#include "core/store/command.h"
#include "core/store/state.h"

namespace witan::store {

// The bytes that count for the memory quota, without the history, which a compaction frees. Access lists are left
// out, too, because their memory depends on the build, and apply must be equal on all members (core C3).
int64_t present_memory(const State& state);

// True if the command runs despite a NOSPACE alarm: it only deletes, or from level 11 on, the data does not grow or
// still fits afterwards.
bool passes_nospace(const State& state, const Revert& revert);

// Requires that the rights of the caller were checked. Failures, which change nothing: BadArguments, PrefixIsFull.
OrFailure<RevertResult> apply_revert(const State& state, const Revert& revert, BatchWriter& writer);

}  // namespace witan::store
