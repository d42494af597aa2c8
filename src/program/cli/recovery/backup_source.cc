#include "program/cli/recovery/backup_source.h"

#include <cstdint>
#include <vector>

#include "foundation/os/loop.h"
#include "program/archive/full_backup.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/backup_place.h"
#include "program/cli/terminal.h"
#include "services/undo/changes.h"

namespace witan::cli {
namespace {

Result<BackupState> locate_in_backup(std::unique_ptr<store::Store> state, undo::Moment moment) {
  if (moment.is_empty()) moment.revision = state->revision();
  const undo::Location location = TRY(undo::locate(store::Past(*state), moment, os::Loop("clock").wall()));
  return BackupState{std::move(state), location};
}

bool is_full_backup_since(const archive::FileName& file, archive::Target target) {
  const int64_t end = target.kind == archive::Target::Kind::Time ? file.end.stamp.ms : file.end.revision;
  return file.kind == archive::FileName::Kind::Full && end >= target.value;
}

}  // namespace

Result<int64_t> lead_behind(const undo::Moment& moment, archive::Target target, const archive::Replayer& replayer) {
  if (!moment.time_ms) return 0;
  const WallTime now = os::Loop("clock").wall();
  return undo::lead_behind_time(TRY(replayer.stamp_lead(target, now)), {*moment.time_ms}, now);
}

Result<BackupSource> BackupSource::open(const BackupFlags& flags, Progress& progress) {
  auto disk = TRY(disk_of(flags.path));
  BackupSource source(flags.path, std::move(disk), progress);
  const bool is_archive = TRY(is_folder(*source.disk_, flags.path));
  if (!is_archive && (!flags.key_file.empty() || !flags.history.empty())) {
    print_error("witan: warning: --key-file and --history have no effect with a file of `witan backup`");
  }
  if (!is_archive) return source;
  source.folder_.emplace(TRY(archive_folder(*source.disk_, flags.path, flags.key_file)));
  const Histories histories = TRY(read_histories(*source.folder_));
  source.files_ = TRY(choose_history(histories, flags.history));
  return source;
}

// The replay of an archive ends at the moment. A file has only one state, so the moment must be in its history.
Result<BackupState> BackupSource::restore(const undo::Moment& moment) const {
  if (folder_) {
    archive::Replayer replayer(*folder_, files_, progress_.callback());
    const archive::Target target = target_of(moment, files_);
    auto restored = TRY(replayer.restore(target));
    BackupState state = TRY(locate_in_backup(std::move(restored), {}));
    state.location.stamp_lead_ms = TRY(lead_behind(moment, target, replayer));
    return state;
  }
  const auto file = TRY(disk_->open(path_, env::OpenMode::Read));
  BackupContents contents = TRY(read_backup(path_, *file, &progress_));
  BackupState state = TRY(locate_in_backup(std::move(contents.store), moment));
  state.cluster = contents.cluster;
  return state;
}

// If both ways fail, the first error is returned, because that error names the nearest moments. An age gets no second
// attempt, because only the replayer detects that a step of a clock has made the age ambiguous (core B8).
Result<BackupState> BackupSource::find(const undo::Moment& moment) const {
  Result<BackupState> restored = restore(moment);
  if (restored || restored.error().code != Code::OutOfRange) return restored;
  if (!folder_ || moment.is_empty() || moment.ago_ms) return restored;
  auto later = next_full_backup(target_of(moment, files_));
  if (!later || *later == nullptr) return restored;
  Result<BackupState> found = locate_in_backup(*std::move(later), moment);
  return found ? std::move(found) : std::move(restored);
}

Result<std::unique_ptr<store::Store>> BackupSource::state_with_changes_of(store::Revision revision) const {
  if (!folder_) return nullptr;
  // A replay from an older full backup stops right after the revision, and so before any compaction of that revision.
  const archive::Target target{archive::Target::Kind::Revision, revision.value};
  archive::Files older = files_;
  std::erase_if(older, [&](const archive::FileName& file) { return is_full_backup_since(file, target); });
  archive::Replayer replayer(*folder_, std::move(older), progress_.callback());
  auto state = replayer.restore(target);
  const bool is_uncovered = !state && state.error().code == Code::OutOfRange && replayer.damage().empty();
  if (is_uncovered) state = next_full_backup(target);
  if (!state || *state == nullptr) return state;
  const store::Past past(**state);
  if (past.oldest() >= revision || past.revision() < revision) return nullptr;
  return state;
}

Result<std::unique_ptr<store::Store>> BackupSource::next_full_backup(archive::Target target) const {
  for (const archive::FileName& file : files_) {
    if (folder_ && is_full_backup_since(file, target)) return archive::load_full(*folder_, file);
  }
  return nullptr;
}

}  // namespace witan::cli
