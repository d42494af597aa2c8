// The one decision whether a mirror may write to a copy, and how that mirror begins. No function does I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "recipes/mirror/inspection.h"

namespace witan::mirror {

enum class Mode : uint8_t {
  Follow,          // from the checkpoint, without an end
  Once,            // the same, until the copy has all changes from before the start
  Overwrite,       // compares all keys, whatever the destination has at the start, and then follows
  OverwriteOnce,   // the same, with the end of Once
  Repair,          // displaces other mirrors, and compares all keys of a copy that could be continued
  Failback,        // as OverwriteOnce, but also ends a promotion, if the source has taken over (demotion.h)
  ForcedFailback,  // also from an older source, as after a drill or a mistaken promotion
};

// The mirrors of the other modes end at their success, and at any error.
constexpr bool lasts(Mode mode) { return mode == Mode::Follow || mode == Mode::Overwrite; }
constexpr bool demotes(Mode mode) { return mode == Mode::Failback || mode == Mode::ForcedFailback; }
constexpr bool overwrites(Mode mode) { return mode == Mode::Overwrite || mode == Mode::OverwriteOnce || demotes(mode); }

// The destination that a mode which overwrites has seen at its start, and may replace. The next write of any mirror
// spends this consent, so that the consent cannot erase the copy of a source that is lost later.
struct Consent {
  static Consent to(const Inspection& found, const Prefixes& prefixes);
  bool is_spent(const Copies& copies) const { return copies.own.stored.mod_revision != stored_at; }

  client::Revision stored_at = 0;    // of the checkpoint; 0: none
  client::Revision promoted_at = 0;  // as in Copies
  bool is_foreign = false;           // no mirror of this source could continue the copy
  // The values of other clients up to this revision of the destination are replaced without being set aside.
  client::Revision discards_until = 0;
};

// Refuses a promoted copy, unless a demotion has seen that promotion at its start. Error: Invalid.
Result<> judge_promotion(Mode mode, const std::optional<Consent>& consent, const Copies& copies);

// Returns the checkpoint from which a mirror could continue; its revision is 0 for an empty prefix. Errors:
//   Invalid  the prefix is promoted, has foreign keys, or has the copy of another source or of a lost source
//   Corrupt  the checkpoint is unreadable
Result<Checkpoint> continuable_checkpoint(const Inspection& found, const Prefixes& prefixes);

struct Beginning {
  Checkpoint checkpoint;          // from which the copier continues; names the source that was found
  std::string comparison_reason;  // not empty: the copier begins with a comparison
};

// For a mirror that has the right to write. The errors are those above, except that the checkpoint may be ahead of the
// source, because the copier must record that loss.
Result<Beginning> judge_copy(Mode mode, const std::optional<Consent>& consent, const Inspection& found,
                             const Prefixes& prefixes);

// The error for a copy that has revisions which its source lacks.
Error lost_source();
// The error for a mirror whose keys belong to a promoted copy. `other` is its prefix, if that is not the mirror's.
Error promoted_copy(const std::optional<std::string>& other = std::nullopt);

}  // namespace witan::mirror
