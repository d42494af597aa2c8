// Plans an undo (core U), which restores the earlier content of the keys with a prefix by new writes. No I/O.
//
// The user first sees a preview, and then applies the undo. So the planner compares three states of each key:
//   wanted   at the *target* revision (UndoRequest::to), or in a backup
//   shown    at the revision of the *preview* (UndoRequest::seen)
//   present  at the newest revision
// A key is written if `wanted` differs from `shown` and the key has not changed since the preview. So an undo never
// overwrites a change that the user has not seen.
//
// Each request plans one bounded *page* of keys, whose writes become one store::Revert. The client holds the cursor, so
// members keep no state between pages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>
#include "core/store/command.h"
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

inline constexpr size_t kPageKeys = 512;
inline constexpr size_t kCommandHeaderBytes = 2048;  // an upper bound, with the name of the caller

// The data of one store::RevertedKey, which itself has only views.
struct PlannedWrite {
  size_t step = 0;  // the index of the key in UndoPage::steps
  KeyState state;   // the wanted state; a deletion uses only the key, and with `sets_acl` the access list
  bool deletes = false;
  Revision expected;
  int64_t expected_acl = 0;
  std::string companion{};  // as in store::RevertedKey
  std::string companion_value{};
  bool sets_acl = false;
};

// The views refer to `write`.
store::RevertedKey item_of(const PlannedWrite& write);

struct Plan {
  UndoPage page;  // the answer to the client: one step for each key that differs, also if the key is not written
  std::vector<PlannedWrite> writes;
  std::vector<PlannedWrite> deferred;  // of the steps with a turn; only for the forecast
  int64_t memory_ceiling = 0;          // as in store::Revert

  // The views refer to this object.
  store::Revert command() const;
  // Marks the keys that have changed between the plan and its command.
  void on_applied(const store::RevertResult& result);
};

// The error of a page whose writes would make the leader compact the target of the undo.
Error short_of_memory();
// False if the page gets that error after the writes of `earlier`.
bool keeps_target(const store::Past& past, const UndoRequest& request, const Plan& plan,
                  const store::RevertForecast& earlier);

// A repeated request reports the keys that have their wanted content already as written.
// Errors: denied(); short_of_memory(); Refused, for a feature level that is too low; OutOfRange; Invalid.
Result<Plan> plan_page(const store::Past& past, const UndoRequest& request);

// Reads the page of a backup for `request`, whose `to` is a revision in the history of that backup.
BackupPage read_backup_page(const store::Past& backup, const UndoRequest& request);

}  // namespace witan::undo
