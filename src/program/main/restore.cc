#include "program/main/restore.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "program/cli/cluster/backup_file.h"
#include "program/cli/cluster/contents.h"
#include "program/cli/recovery/backup_place.h"
#include "program/main/foreign_source.h"
#include "program/main/restore_archive.h"
#include "program/server/node_options.h"

namespace witan::server {
namespace {

std::string names(const config::Config& target) {
  std::string text;
  for (const config::NamedAddress& member : target.initial_cluster) text += (text.empty() ? "" : ", ") + member.name;
  return text;
}

std::string describe(const Restore& options, const store::Store& store) {
  const store::Usage usage = store.usage();
  std::string text = fmt::format("read {}: revision {}, {} keys, {} leases and sessions\n", options.file,
                                 store.revision(), usage.keys, usage.leases);
  for (const store::AlarmChange& alarm : store.alarms()) {
    text += fmt::format("the alarm {} of member {} was active; it is not restored\n",
                        alarm.kind == store::AlarmKind::Corrupt ? "CORRUPT" : "NOSPACE", alarm.member);
  }
  return text;
}

Result<node::Backup> read_backup_file(const Restore& options, env::Disk& disk) {
  const auto file = TRY(disk.open(options.file, env::OpenMode::Read));
  if (!options.to.is_empty() || !options.key_file.empty() || !options.history.empty()) {
    return fail(Code::Invalid,
                "--to, --key-file and --history need a directory of `witan archive`; a file has one state");
  }
  cli::BackupContents contents = TRY(cli::read_backup(options.file, *file, nullptr));
  return node::Backup{
      .store = std::move(contents.store), .checksum = std::move(contents.checksum), .cluster = contents.cluster};
}

struct RestoreSource {
  node::Backup backup;
  bool is_archive = false;
};

Result<RestoreSource> read_source(const Restore& options, env::Disk& local, RestoreReport& report) {
  std::unique_ptr<env::Disk> bucket;
  if (cli::is_bucket_url(options.file)) bucket = TRY(cli::disk_of(options.file));
  env::Disk& disk = bucket ? *bucket : local;
  const bool is_archive = TRY(cli::is_folder(disk, options.file));
  return RestoreSource{TRY(is_archive ? read_archive(options, disk, report) : read_backup_file(options, disk)),
                       is_archive};
}

}  // namespace

Result<node::Backup> read_for_founding(const Restore& options, env::Disk& disk, const Logger& log) {
  log.info("no member answers, so {} is read for a new cluster", options.file);
  RestoreReport report;
  std::string& text = report.text;
  std::optional<node::Backup> foreign = TRY(read_foreign_source(options, disk, text));
  node::Backup backup = foreign ? std::move(*foreign) : TRY(read_source(options, disk, report)).backup;
  if (!foreign) text += describe(options, *backup.store);
  if (!backup.store->access()->settings.enabled && options.target->cluster.file->founders != 0)
    text += "access control was off and will be on, so each client needs credentials: see `witan grant --help`\n";
  const node::HistoryPlan plan = TRY(node::plan_new_history(*backup.store, options.new_history, report.archive_ends));
  backup.follow(plan);
  text += plan.text();
  for (const auto line : absl::StrSplit(text, '\n', absl::SkipEmpty())) log.info("{}", std::string(line));
  return backup;
}

void write_history_plan(wire::JsonWriter& out, store::Revision first_revision, const node::HistoryPlan& plan) {
  out.field("new_revision", first_revision.value).field("jumps_at_start", plan.steps.owes_jump());
  out.field("hold_writes_ms", plan.steps.hold_ms).field("client_warnings", plan.warnings);
}

std::vector<std::string> warnings_about_founders(const config::Config& target) {
  if (target.initial_cluster.size() > 1) return {};
  return {
      fmt::format("this member alone is the new cluster, so the same command on another machine makes a SECOND "
                  "cluster. Let other members join with empty data directories{}",
                  target.founding ? "" : ", or begin again with all members in --initial-cluster")};
}

Result<std::string> restore(const Restore& options, const node::DiskContext& context) {
  if (options.target) {
    if (!options.target->cluster.path.empty()) {
      return fail(
          Code::Invalid,
          "the members of a cluster file restore at their start: give each an empty data directory and --restore-from");
    }
    if (!options.target->join.empty()) {
      return fail(Code::Invalid,
                  "a member with --join needs no restore: restore a member without that setting, and then start this "
                  "one with an empty data directory");
    }
    // Checked before the file is read, which can take long. create_member_from_backup() checks it again.
    TRY(node::check_vacant(node_options(*options.target), context.disk));
  }
  RestoreReport report;
  report.json.open('{').field("file", options.file);
  std::string& text = report.text;
  const auto finish = [&](const char* last_line) {
    return options.json ? report.json.close('}').take() + '\n' : text + last_line;
  };
  auto [backup, is_archive] = TRY(read_source(options, context.disk, report));
  text += describe(options, *backup.store);
  cli::write_contents(report.json, *backup.store);
  if (!options.target)
    return finish(is_archive ? "the digests are equal; nothing was written\n"
                             : "the file is whole; nothing was written\n");

  const config::Config& target = *options.target;
  const node::HistoryPlan plan = TRY(node::plan_new_history(*backup.store, options.new_history, report.archive_ends));
  backup.follow(plan);
  backup.takes_any_name = !options.has_name;
  const store::Revision revision = backup.store->revision() + backup.revision_bump;
  const auto identity = TRY(node::create_member_from_backup(node_options(target), context, std::move(backup)));
  report.json.field("data_dir", target.data_dir).field("cluster_id", fmt::format("{:x}", identity.cluster_id));
  write_history_plan(report.json, revision, plan);
  text += fmt::format("wrote {}: member {} of the new cluster {:x} ({}), at revision {}\n", target.data_dir,
                      target.name, identity.cluster_id, names(target), revision);
  text += plan.text();
  const std::vector<std::string> warnings = warnings_about_founders(target);
  report.json.field("warnings", warnings);
  for (const std::string& warning : warnings) text += fmt::format("warning: {}\n", warning);
  if (target.founding) text += "start this server, and then the other servers with empty data directories\n";
  if (target.initial_cluster.size() > 1) {
    text += fmt::format(
        "restore the same {} with the same list of members on every other member before it starts\n"
        "each restore must print this cluster id\n",
        is_archive ? "files to the same revision or time" : "file");
  }
  return finish("");
}

}  // namespace witan::server
