// `witan backup` and `witan export`.
#include <string>
#include <vector>

#include <fmt/format.h>

#include "core/node/survivor.h"
#include "foundation/base/printable.h"
#include "foundation/os/files/part_file.h"
#include "foundation/os/loop.h"
#include "foundation/wire/json.h"
#include "program/cli/actions.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/cluster/calls.h"
#include "program/cli/cluster/contents.h"
#include "program/cli/cluster/member_files.h"
#include "program/cli/cluster/new_backup.h"
#include "program/cli/recovery/backup_place.h"
#include "program/cli/terminal.h"
#include "program/migrate/etcd/export.h"
#include "program/migrate/zookeeper/export.h"

namespace witan::cli {
namespace {

constexpr std::string_view kBackupHelp = R"(Examples:
  witan backup /var/backups/witan.db
      saves all data of the cluster; `witan restore` makes a new cluster from the file
  witan backup s3://backups/witan.db
      uploads the file, with the endpoint and the credentials in the variables or files of AWS
  witan backup backup.db --data-dir /var/lib/zookeeper
      reads the files of a running or stopped member, which then needs no etcd port
  witan backup rescue.db --without-quorum --endpoints MEMBER:2379
      saves the memory of that member, as after the loss of the data directories
  witan backup etcd.db --endpoints OLD:2379
      saves a snapshot of a real etcd, for `witan import etcd`

The file has all writes that ended before the command began. It is checked before it replaces an existing file.
An existing backup of another cluster is kept as FILE.kept-CLUSTER-REVISION.
)";

constexpr std::string_view kExportHelp = R"(Examples:
  witan export etcd snapshot.db
      writes keys, history, leases, users and roles for `etcdutl snapshot restore`, and lists what etcd cannot hold
  witan export etcd snapshot.db --backup witan.db
      converts a backup, without a cluster

The command needs as much memory as a member. The file is compared with the data before it replaces an existing file.
)";

constexpr std::string_view kZooKeeperExportHelp = R"(Examples:
  witan export zookeeper /var/lib/zookeeper --data-dir /var/lib/zookeeper
      writes version-2 with the znodes, ACLs and sessions of a stopped member, and lists what ZooKeeper cannot hold
  witan export zookeeper copy --backup witan.db
      converts a backup; without either flag, the command reads a running cluster
Run the command as the user of ZooKeeper, and copy version-2 to every server of an ensemble.
)";

bool reads_running_member(const Arguments& arguments) {
  return arguments.has("--data-dir") ? is_member_running(arguments.text("--data-dir")) : !arguments.has("--backup");
}

Result<Download> copy_from_directory(const std::string& directory, env::File& file, Progress& progress,
                                     std::vector<std::string>& warnings) {
  const node::StateCopy copy = TRY(read_member_files(directory, progress, warnings));
  print_error(fmt::format("witan: the backup is of this member's files, whose last entry is of {}",
                          wire::time_text(copy.store->largest_stamp())));
  const uint64_t bytes = TRY(write_backup(*copy.store, file));
  return Download{bytes, copy.store->revision().value, copy.cluster_id};
}

Result<std::string> save_backup(const Client& client, const Arguments& arguments, bool json) {
  const std::string path = arguments.text("FILE");
  const std::string directory = arguments.text("--data-dir");
  const WallTime begun = os::Loop("clock").wall();
  Progress progress;
  NewBackup part;
  TRY(part.create(path));
  std::vector<std::string> warnings;
  const Freshness freshness = arguments.has("--without-quorum") ? Freshness::OfMember : Freshness::Confirmed;
  if (freshness == Freshness::OfMember && directory.empty())
    warnings.emplace_back("the backup has the state of one member, and lacks the writes that this member has missed");
  Download download = TRY(directory.empty() ? download_snapshot(client, part.file(), progress, freshness)
                                            : copy_from_directory(directory, part.file(), progress, warnings));
  const bool is_etcd = TRY(is_snapshot_of_etcd(part.file()));
  if (is_etcd) {
    TRY(migrate::etcd::open_snapshot(part.file(), migrate::etcd::Checksum::Required, progress.callback()));
  } else {
    // A proxy that adds the header user-agent receives the container for etcd's tools, which has no place for a label.
    const bool is_wrapped = TRY(is_wrapped_backup(part.file()));
    if (!is_wrapped) download.bytes = TRY(label_backup("the received data", part.file(), download.cluster, &progress));
    TRY(check_backup("the received data", part.file(), &progress));
  }
  const std::string kept = TRY(part.publish(progress, warnings));
  print_warnings(warnings);
  // The file is good without the note, which an earlier feature level refuses.
  if (!is_etcd && directory.empty() && freshness == Freshness::Confirmed)
    (void)note_backup(client, {.covered_ms = begun.ms});
  if (json) {
    wire::JsonWriter out;
    out.open('{').field("file", path).field("format", is_etcd ? "etcd" : "witan").field("bytes", download.bytes);
    if (!kept.empty()) out.field("kept", kept);
    return out.field("revision", download.revision).field("warnings", warnings).close('}').take() + '\n';
  }
  return fmt::format(
      "saved {}: {} bytes, with all changes up to revision {}; `witan serve --restore-from` or `witan {}` reads it\n",
      printable(path), download.bytes, download.revision, is_etcd ? "import etcd" : "restore");
}

// A download needs room beside `output`.
Result<BackupContents> data_to_export(const Client& client, const Arguments& arguments, const std::string& output,
                                      Progress& progress) {
  if (arguments.has("--backup")) {
    const auto file = TRY(os::Disk().open(arguments.text("--backup"), env::OpenMode::Read));
    return read_backup(arguments.text("--backup"), *file, &progress);
  }
  const auto scratch = TRY(os::PartFile::create_scratch(output));
  const Download download = TRY(download_snapshot(client, *scratch, progress));
  if (TRY(is_snapshot_of_etcd(*scratch))) return fail(Code::Refused, "the server is etcd: use `witan backup FILE`");
  BackupContents contents = TRY(read_backup("the received data", *scratch, &progress));
  contents.cluster = download.cluster;
  return contents;
}

struct ExportReport {
  std::string text;
  bool has_losses = false;  // the copy lacks keys, or protects them less
};

Result<ExportReport> export_to_etcd(const Client& client, const Arguments& arguments, bool json) {
  Progress progress;
  const std::string path = arguments.text("FILE");
  TRY(require_local_path(path));
  NewBackup part;
  TRY(part.create(path));
  const BackupContents contents = TRY(data_to_export(client, arguments, path, progress));
  const std::unique_ptr<store::Store>& store = contents.store;
  // The file has a record for each revision of its history, so the history must begin after the last skipped revision.
  const store::Revision raised = store->restore().skipped.spans.front().before;
  const bool has_gap = raised > store::Revision(0) && raised > store->compacted();
  if (has_gap && store->apply(store->applied_index() + 1, {.body = store::Compact{raised}}, false).reply.failure) {
    return fail(Code::Refused, "the data has the alarm CORRUPT: restore a backup first");
  }
  std::vector<std::string> losses =
      TRY(migrate::etcd::export_snapshot(*store, part.file(), progress.callback(), contents.cluster));
  if (has_gap) losses.push_back(fmt::format("the history before the restore at revision {} is left out", raised));
  std::vector<std::string> warnings;
  const std::string kept = TRY(part.publish(progress, warnings));
  print_warnings(warnings);
  const bool has_losses = migrate::etcd::drops_acls(*store);
  if (json) {
    wire::JsonWriter out;
    write_contents(out.open('{').field("file", path), *store);
    if (!kept.empty()) out.field("kept", kept);
    return ExportReport{out.field("notes", losses).field("warnings", warnings).close('}').take() + '\n', has_losses};
  }
  std::string text =
      fmt::format("wrote {}: {}; the file was read back and compared\n", printable(path), describe_contents(*store));
  if (!losses.empty()) text += "etcd cannot hold everything:\n";
  for (const std::string& loss : losses) text += fmt::format("  {}\n", loss);
  return ExportReport{text, has_losses};
}

Result<ExportReport> export_to_zookeeper(const Client& client, const Arguments& arguments, bool json) {
  namespace zookeeper = migrate::zookeeper;
  if (arguments.has("--backup") && arguments.has("--data-dir"))
    return fail(Code::Invalid, "give --backup or --data-dir, and not both");
  Progress progress;
  os::Disk disk;
  const std::string directory = arguments.text("DIRECTORY");
  TRY(require_local_path(directory));
  TRY(zookeeper::check_export_target(disk, directory));
  TRY(disk.make_directory(directory));
  std::vector<std::string> warnings;
  if (reads_running_member(arguments))
    warnings.emplace_back("the member is still running, so the export lacks its later writes");
  std::unique_ptr<store::Store> store;
  if (arguments.has("--data-dir")) {
    store = TRY(read_member_files(arguments.text("--data-dir"), progress, warnings)).store;
  } else {
    store = TRY(data_to_export(client, arguments, directory + "/backup", progress)).store;
  }
  const int64_t revision = store->revision().value;
  const zookeeper::Imported tree = zookeeper::tree_of_store(*store, progress.callback());
  store.reset();
  TRY(write_directory(disk, directory, tree, progress.callback()));
  progress.clear();
  print_warnings(warnings);
  if (json) {
    wire::JsonWriter out;
    out.open('{').field("directory", directory).field("revision", revision).field("zxid", tree.last_zxid);
    out.field("znodes", tree.znodes.size()).field("sessions", tree.sessions.size());
    out.field("notes", tree.report.notes).field("warnings", warnings);
    return ExportReport{out.close('}').take() + '\n', tree.report.has_losses};
  }
  std::string text =
      fmt::format("wrote {}/version-2: {} znodes and {} sessions of zxid {:#x}; all were read back and compared\n",
                  printable(directory), tree.znodes.size(), tree.sessions.size(), revision);
  for (const std::string& note : tree.report.notes) text += note + '\n';
  return ExportReport{text, tree.report.has_losses};
}

int run_backup(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<std::string> report = save_backup(client, arguments, command.json);
  if (report) return print_now(*report);
  const int exit_code = fail_with_storage(command, "save the backup", report.error());
  const Code code = report.error().code;
  const bool may_lack_quorum = code == Code::Unavailable || code == Code::Timeout || code == Code::Unknown;
  if (may_lack_quorum && !arguments.has("--without-quorum") && !arguments.has("--data-dir"))
    print_error(
        "Without a quorum, save one member: a running one with --without-quorum, or its files with --data-dir.");
  return exit_code;
}

template <auto kExport>
int run_export(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<ExportReport> report = kExport(client, arguments, command.json);
  if (!report) return fail_with_storage(command, "export the data", report.error());
  const int printed = print_now(report->text);
  if (printed != kDone || !report->has_losses) return printed;
  print_error("witan: the export is written, but it lacks keys or their protection: read its notes before you use it");
  return kUnreadable;
}

constexpr Parameter kFileParameter{
    .name = "FILE", .kind = Parameter::Kind::Name, .help = "the file to write", .required = true};

}  // namespace

CommandFamily backup_command() {
  constexpr std::string_view kSummary = "Save all data of a running cluster in a file.";
  const Parameter directory{
      "--data-dir", Parameter::Kind::Name,
      "read this directory of a member; `-- COMMAND` takes it from the command that runs the member", "PATH"};
  const Parameter without_quorum{"--without-quorum", Parameter::Kind::Switch,
                                 "save the state of one running member, which may lag"};
  return {"backup",
          kSummary,
          {{"",
            kSummary,
            kBackupHelp,
            {kFileParameter, directory, without_quorum},
            Subcommand::Program::None,
            run_backup,
            {},
            {{kFlagsOfConnection, Subcommand::Rule::IdleWith, "--data-dir"}}}}};
}

CommandFamily export_commands() {
  const Parameter backup{"--backup", Parameter::Kind::Name, "read this backup instead of a running cluster", "FILE"};
  const Parameter member{"--data-dir", Parameter::Kind::Name, "read this directory of a member instead", "PATH"};
  const Parameter target{
      .name = "DIRECTORY", .kind = Parameter::Kind::Name, .help = "the dataDir of ZooKeeper", .required = true};
  return {"export",
          "Export the data for another service.",
          {{"etcd",
            "Write a snapshot that etcd restores.",
            kExportHelp,
            {kFileParameter, backup},
            Subcommand::Program::None,
            run_export<export_to_etcd>,
            {{"3", "the file is written, but lacks the ACLs of znodes"}},
            {{kFlagsOfConnection, Subcommand::Rule::IdleWith, "--backup"}}},
           {"zookeeper",
            "Write a data directory from which ZooKeeper starts.",
            kZooKeeperExportHelp,
            {target, backup, member},
            Subcommand::Program::None,
            run_export<export_to_zookeeper>,
            {{"3", "the directory is written, but lacks keys or access control"}},
            {{kFlagsOfConnection, Subcommand::Rule::IdleWith, "--backup --data-dir"}}}}};
}

}  // namespace witan::cli
