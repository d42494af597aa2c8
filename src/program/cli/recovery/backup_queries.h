// Reads keys and changes from a backup, for `witan get --from` and `witan history --from`.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "program/cli/client_command.h"
#include "program/cli/recovery/backup_flags.h"
#include "services/undo/messages.h"

namespace witan::cli {

struct FoundKeys {
  std::vector<Entry> entries;
  bool more = false;  // Get::limit has left keys out
};

// An empty moment is the newest state. Errors: those of BackupSource.
Result<FoundKeys> read_keys_of_backup(const BackupFlags& flags, const Get& options, const undo::Moment& moment);

struct HistoryQuery {
  std::string prefix;
  undo::Moment since;  // empty: as far back as the history is unbroken
  undo::Moment to;     // empty: the newest state
};

struct FoundChanges {
  std::deque<undo::Change> changes;  // oldest first
  store::Revision after;             // the list is complete after this revision
};

// Errors: those of BackupSource; OutOfRange if the history does not reach back to `since`.
Result<FoundChanges> read_changes_of_backup(const BackupFlags& flags, const HistoryQuery& query);

}  // namespace witan::cli
