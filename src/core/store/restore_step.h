// The rules of apply in a cluster that was restored (core B5 to B7). Internal to this module.
#pragma once

#include "core/store/command.h"
#include "core/store/restore_record.h"
#include "core/store/state.h"

namespace witan::store {

// Returns the reason why `body` fails while writes are held, or Reason::None.
// `is_root` is also true while access control is off.
Reason refusal_during_hold(const Body& body, bool is_root);

// True if the jump of a bootstrap is the only compaction. No write precedes that jump, so the history is still whole.
bool has_compacted_no_write(const State& state);

// Apply the kinds of RestoreStep with the same names. None makes a change batch, because no key changes.
// EndLeases deletes keys, so it is in apply.cc.
void jump_revision(State& state, Revision above);
void raise_revision(State& state, Revision above);
void promote_revision(State& state);

}  // namespace witan::store
