// Plans an undo (core U), one bounded page of keys at a time. No I/O.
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

struct PlannedWrite {
  size_t step = 0;  // its position in the page
  KeyState state;   // of a deletion only the key, and the access list for `sets_acl`
  bool deletes = false;
  Revision expected;
  int64_t expected_acl = 0;
  std::string companion{};  // as in store::RevertedKey
  std::string companion_value{};
  bool sets_acl = false;
};

struct Plan {
  UndoPage page;
  std::vector<PlannedWrite> writes;
  int64_t memory_ceiling = 0;  // as in store::Revert

  // The views refer to this object.
  store::Revert command() const;
  // Marks the keys that have changed between the plan and its command.
  void on_applied(const store::RevertResult& result);
};

// The error of a page whose writes would make the leader compact the target of the undo.
Error short_of_memory();

// A repeated request reports the keys that have their wanted content already as written.
// Errors: denied(); short_of_memory(); Refused, for a feature level that is too low; OutOfRange; Invalid.
Result<Plan> plan_page(const store::Past& past, const UndoRequest& request);

// Reads the page of a backup for `request`, whose `to` is a revision in the history of that backup.
BackupPage read_backup_page(const store::Past& backup, const UndoRequest& request);

}  // namespace witan::undo
