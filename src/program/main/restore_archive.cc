#include "program/main/restore_archive.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <vector>
#include "foundation/base/coding.h"
#include "foundation/base/printable.h"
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

// Null if the newest state cannot be restored.
auth::TablesPtr newest_tables(archive::Replayer replayer, const archive::Files& files) {
  const auto newest = replayer.restore(archive::Target::newest(files));
  return newest ? (*newest)->access() : nullptr;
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
  if (lead_ms != 0) warnings.push_back(undo::ambiguous_time_warning(lead_ms));
  if (const auth::TablesPtr newest = options.to.is_empty() ? store.access() : newest_tables(replayer, files)) {
    std::ranges::copy(revived_credentials(*store.access(), *newest), std::back_inserter(warnings));
  } else {
    warnings.emplace_back(
        "the end of the archive is unreadable: users and tokens that were deleted later may exist again");
  }
  report.text += fmt::format("replayed up to {}\n", text_of(archive::point_of(store)));
  for (const std::string& warning : warnings) report.text += fmt::format("warning: {}\n", printable(warning));
  report.json.field("time", archive::exact_time_text(store.largest_stamp())).field("warnings", warnings);
  return backup;
}

}  // namespace witan::server
