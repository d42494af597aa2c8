// BackupSource: builds past states from a backup file or an archive, on a disk or in a bucket. Needs no cluster.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/store/store.h"
#include "program/archive/replay.h"
#include "program/cli/cluster/progress.h"
#include "program/cli/recovery/backup_flags.h"
#include "services/undo/messages.h"

namespace witan::cli {

struct BackupState {
  std::unique_ptr<store::Store> store;
  undo::Location location;  // of the requested moment in the history of `store`
  uint64_t cluster = 0;     // 0: the backup does not name its cluster
};

// Returns undo::Location::stamp_lead_ms for a moment in an archive. `target` is that of the moment.
Result<int64_t> lead_behind(const undo::Moment& moment, archive::Target target, const archive::Replayer& replayer);

// Each call reads the files again, and needs the memory of one state.
class BackupSource {
 public:
  // `progress` must outlive the source. Errors: those of the disk, of the key file, and of choose_history().
  static Result<BackupSource> open(const BackupFlags& flags, Progress& progress);

  // An empty moment is the newest state. Errors: those of Replayer::restore(), read_backup() and undo::locate().
  Result<BackupState> restore(const undo::Moment& moment) const;
  // As restore(), but also finds a moment outside the windows of an archive in the history of the next full backup.
  Result<BackupState> find(const undo::Moment& moment) const;
  // Returns a state whose history has the changes of `revision`, or null if the source has no further state of that
  // kind. Damage is an error, so that a list of changes is never cut in silence.
  Result<std::unique_ptr<store::Store>> state_with_changes_of(store::Revision revision) const;

 private:
  BackupSource(std::string path, std::unique_ptr<env::Disk> disk, Progress& progress)
      : path_(std::move(path)), disk_(std::move(disk)), progress_(progress) {}

  // Loads the first full backup at or after a revision or time. Returns null if there is none.
  Result<std::unique_ptr<store::Store>> next_full_backup(archive::Target target) const;

  std::string path_;
  std::unique_ptr<env::Disk> disk_;
  Progress& progress_;
  std::optional<archive::Folder> folder_;  // none: path_ is a backup file
  archive::Files files_;                   // of the chosen history in folder_
};

}  // namespace witan::cli
