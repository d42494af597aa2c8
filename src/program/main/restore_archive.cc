#include "program/main/restore_archive.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <vector>
#include "foundation/base/coding.h"
#include "foundation/base/printable.h"
#include "foundation/wire/json.h"
#include "program/archive/full_backup.h"
#include "program/cli/cluster/progress.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/backup_source.h"
#include "services/undo/changes.h"

namespace witan::server {

namespace {

std::vector<std::string> revived_credentials(const auth::Tables& restored, const auth::Tables& newest) {
  std::vector<std::string> out;
  if (newest.settings.enabled && !restored.settings.enabled) out.emplace_back("access control is off again");
  for (const auth::User& user : restored.users) {
    const auth::User* const later = newest.user(user.name);
    if (later == nullptr) out.push_back(fmt::format("the deleted user {} exists again", user.name));
    if (later != nullptr && later->password != user.password)
      out.push_back(fmt::format("the user {} has an earlier password again", user.name));
  }
  for (const auth::Token& token : restored.tokens) {
    const auth::Token* const later = newest.token(token.accessor);
    if (later == nullptr || later->secret != token.secret)
      out.push_back(fmt::format("the deleted token {} works again", token.accessor));
  }
  if (newest.revision > restored.revision)
    out.emplace_back("later changes of users, roles, policies or tokens are taken back: check the rights");
  return out;
}

const archive::Files& latest_history(const cli::Histories& histories) {
  const auto end_of = [](const auto& history) { return archive::newest_of(history.second).end.stamp; };
  return std::ranges::max_element(histories, {}, end_of)->second;
}

// The users, roles, policies and tokens at the end of an archive.
struct LastAccess {
  auth::TablesPtr tables;
  uint32_t level = 0;
  archive::Point point;
};

// If the newest files are damaged, reads the last state before them. Each failed attempt excludes a further file.
// Requires that `replayer` has restored a state, so that a window remains.
Result<LastAccess> read_last_access(archive::Replayer replayer) {
  while (true) {
    const std::vector<archive::Window> windows = replayer.windows();
    if (windows.empty()) return fail(Code::Unavailable, "the files of the archive were deleted meanwhile; try again");
    const auto last = replayer.restore({archive::Target::Kind::Index, static_cast<int64_t>(windows.back().last.index)});
    if (last) return LastAccess{(*last)->access(), (*last)->level(), archive::point_of(**last)};
    const std::vector<archive::Window> left = replayer.windows();
    const bool has_excluded = left.empty() || left.back().last != windows.back().last;
    if (last.error().code != Code::OutOfRange || !has_excluded) return last.error();
  }
}

// Gives the restored state the credentials of the archive's end, so that a revocation outlives the restore. The whole
// tables are taken, because their records refer to each other, and because a permission that was taken away must stay
// away, too. Only access control is never switched off by this step.
void keep_revocations(node::Backup& backup, const LastAccess& last) {
  auth::Tables tables = *last.tables;
  if (backup.store->access()->settings.enabled) {
    tables.settings.enabled = true;
    tables.settings.trial = false;
  }
  backup.store->take_later_access(tables, last.level);
  // The copies of an archive may end at different moments. Members that have read different tables have different
  // states, so the checksum must keep them from forming one cluster (core B7).
  const uint64_t checksum = get_fixed64(backup.checksum.data()) + backup.store->digest().low + last.level;
  backup.checksum.clear();
  put_fixed64(backup.checksum, checksum);
}

}  // namespace

Result<node::Backup> read_archive(const Restore& options, env::Disk& disk, RestoreReport& report) {
  const archive::Folder folder = TRY(cli::archive_folder(disk, options.file, options.key_file));
  const cli::Histories histories = TRY(cli::read_histories(folder));
  report.json.key("histories").open('[');
  for (const auto& [history, files] : histories) {
    const std::string lines = cli::describe_windows(history, archive::windows_of(files), report.json);
    if (!options.target) report.text += lines;
    report.archive_ends.emplace_back(archive::newest_of(files).end.revision);
  }
  report.json.close(']');
  const bool checks_latest = !options.target && options.history.empty() && options.to.is_empty();
  const archive::Files files =
      checks_latest ? latest_history(histories) : TRY(cli::choose_history(histories, options.history));
  const archive::Target target = cli::target_of(options.to, files);
  cli::Progress progress;
  archive::Replayer replayer(folder, files, progress.callback());
  node::Backup backup{.store = TRY(replayer.restore(target)), .checksum = {}};
  const store::Store& store = *backup.store;
  put_fixed64(backup.checksum, files.front().history + store.applied_index());

  std::vector<std::string> warnings = replayer.damage();
  const int64_t lead_ms = TRY(cli::lead_behind(options.to, target, replayer));
  if (lead_ms != 0) return undo::ambiguous_time(lead_ms);
  report.text += fmt::format("replayed up to {}\n", text_of(archive::point_of(store)));
  if (!options.to.is_empty()) {
    const LastAccess last = TRY(read_last_access(replayer));
    if (last.point != archive::newest_of(files).end) {
      warnings.push_back(fmt::format("the archive is unreadable after {}: repeat the revocations after that moment",
                                     text_of(last.point)));
    }
    if (options.has_old_credentials) {
      std::ranges::copy(revived_credentials(*store.access(), *last.tables), std::back_inserter(warnings));
    } else if (last.tables->revision > store.access()->revision) {
      keep_revocations(backup, last);
      report.text += fmt::format("users, roles, policies and tokens are those of {}\n", text_of(last.point));
      report.json.field("credentials_revision", last.point.revision);
    }
  }
  for (const std::string& warning : warnings) report.text += fmt::format("warning: {}\n", printable(warning));
  report.json.field("time", wire::exact_time_text(store.largest_stamp())).field("warnings", warnings);
  return backup;
}

}  // namespace witan::server
