// apply_revert(): executes the command Revert (core U1). Internal to this module.
#pragma once

#include "core/store/batch_writer.h"
#include "core/store/command.h"
#include "core/store/state.h"

namespace witan::store {

// Requires that the rights of the caller were checked. Failures, which change nothing: BadArguments, PrefixIsFull.
OrFailure<RevertResult> apply_revert(const State& state, const Revert& revert, BatchWriter& writer);

}  // namespace witan::store
