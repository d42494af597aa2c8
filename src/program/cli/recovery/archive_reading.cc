#include "program/cli/recovery/archive_reading.h"

#include <fmt/format.h>
#include <memory>
#include <utility>
#include "foundation/os/cluster_key.h"
#include "foundation/os/loop.h"
#include "program/buckets/read_ahead.h"
#include "program/buckets/settings.h"

namespace witan::cli {

Result<archive::Folder> archive_folder(env::Disk& disk, const std::string& path, const std::string& key_file) {
  archive::Folder folder{disk, path};
  if (buckets::is_bucket_url(path)) {
    folder.read_ahead = [&disk](std::vector<std::string> paths) -> archive::OpenFile {
      const auto files = std::make_shared<buckets::ReadAhead>(disk, std::move(paths));
      return [files](const std::string& next) { return files->open(next); };
    };
  }
  if (key_file.empty()) return folder;
  const std::vector<os::ClusterKey> keys = TRY(os::read_cluster_keys(key_file));
  for (const os::ClusterKey& key : keys) folder.keys.emplace_back(key.secret.begin(), key.secret.end());
  return folder;
}

Result<Histories> read_histories(const archive::Folder& folder) {
  Histories histories = TRY(archive::list_histories(folder));
  if (!histories.empty()) return histories;
  return fail(Code::Invalid, fmt::format("{} is no archive: name the directory of `witan archive`", folder.path));
}

Result<archive::Files> choose_history(const Histories& histories, const std::string& wanted) {
  std::vector<std::string> choices;
  for (const auto& [history, files] : histories) {
    const std::string name = fmt::format("{:016x}", history);
    if (name == wanted || (wanted.empty() && histories.size() == 1)) return files;
    choices.push_back(fmt::format("{} ends at {}", name, text_of(archive::newest_of(files).end)));
  }
  return fail(Code::Invalid,
              fmt::format("choose one of the clusters in the archive with --history: {}", fmt::join(choices, "; ")));
}

archive::Target target_of(const undo::Moment& moment, const archive::Files& files) {
  using Kind = archive::Target::Kind;
  if (moment.revision) return {Kind::Revision, moment.revision->value};
  if (moment.time_ms) return {Kind::Time, *moment.time_ms};
  if (moment.ago_ms) return {Kind::Time, os::Loop("clock").wall().ms - *moment.ago_ms, moment.ago_ms};
  return archive::Target::newest(files);
}

std::string describe_windows(uint64_t history, const std::vector<archive::Window>& windows, wire::JsonWriter& json) {
  const std::string name = fmt::format("{:016x}", history);
  std::string text = fmt::format("the history {} covers{}\n", name, windows.empty() ? " nothing" : "");
  json.open('{').field("history", name).key("covers").open('[');
  for (const auto& [first, last] : windows) {
    text += fmt::format("  {} to {}\n", text_of(first), text_of(last));
    json.open('{').field("first_revision", first.revision).field("first_time", wire::exact_time_text(first.stamp));
    json.field("last_revision", last.revision).field("last_time", wire::exact_time_text(last.stamp)).close('}');
  }
  json.close(']').close('}');
  return text;
}

}  // namespace witan::cli
