#include "program/main/foreign_source.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/digest.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/cluster/contents.h"
#include "program/cli/recovery/backup_place.h"
#include "program/main/import_etcd.h"
#include "program/migrate/zookeeper/acl_names.h"
#include "program/migrate/zookeeper/directory.h"
#include "program/migrate/zookeeper/files.h"
#include "program/migrate/zookeeper/make_store.h"
#include "program/migrate/zookeeper/report.h"

namespace witan::server {
namespace {

enum class SourceKind : uint8_t { Witan, Etcd, ZooKeeper };

// The reader of Witan's formats also gets all unknown data, and reports the error.
Result<SourceKind> kind_of_source(const std::string& path, env::Disk& disk) {
  if (cli::is_bucket_url(path)) return SourceKind::Witan;
  if (TRY(cli::is_folder(disk, path))) {
    const migrate::zookeeper::Listing files = TRY(migrate::zookeeper::list_files(disk, path));
    return files.snapshots.empty() && files.logs.empty() ? SourceKind::Witan : SourceKind::ZooKeeper;
  }
  const auto file = TRY(disk.open(path, env::OpenMode::Read));
  return TRY(cli::is_snapshot_of_etcd(*file)) ? SourceKind::Etcd : SourceKind::Witan;
}

Result<node::Backup> backup_from_etcd(const std::string& path, env::Disk& disk, std::string& report) {
  migrate::etcd::Imported imported =
      TRY(read_etcd_snapshot({.file = path}, disk, [](std::string_view, uint64_t, uint64_t) {}));
  report += fmt::format("read {}, a snapshot of etcd: {}\n", path, cli::describe_contents(*imported.store));
  for (const std::string& note : imported.notes) report += fmt::format("note: {}\n", note);
  return node::Backup{.store = std::move(imported.store), .checksum = std::move(imported.checksum)};
}

Result<node::Backup> backup_from_zookeeper(const migrate::zookeeper::Options& directories, env::Disk& disk,
                                           std::string& report) {
  TRY(migrate::zookeeper::check_has_logs(disk, directories, "--restore-log-dir"));
  migrate::zookeeper::Imported imported = TRY(migrate::zookeeper::read_directory(disk, directories));
  TRY(migrate::zookeeper::check_skipped_snapshots(disk, directories, imported));
  auto state = TRY(migrate::zookeeper::make_store(imported));
  TRY(migrate::zookeeper::compare(*state, imported));
  report += migrate::zookeeper::describe(imported);
  if (const std::string names = migrate::zookeeper::names_in_acls(imported, {"digest", "sasl", "x509"}); !names.empty())
    report += fmt::format("the ACLs name {}: use the same names with `witan grant`\n", names);
  if (migrate::zookeeper::has_guarded_root(imported)) {
    report +=
        "the ACL of / also keeps clients of etcd and Consul from writing below a top-level path that does not exist: "
        "as "
        "root, create such paths with a client of ZooKeeper, also /consul\n";
  }
  // The servers of an ensemble have the same tree in different files, so the checksum covers the state.
  const auto hash = sha1(fmt::format("{} {} {}", state->digest().high, state->digest().low, state->revision()));
  return node::Backup{.store = std::move(state), .checksum = {hash.begin(), hash.end()}};
}

}  // namespace

Result<std::optional<node::Backup>> read_foreign_source(const Restore& options, env::Disk& disk, std::string& report) {
  const SourceKind kind = TRY(kind_of_source(options.file, disk));
  const std::string& log_dir = options.target->cluster.restore_log_dir;
  if (kind != SourceKind::ZooKeeper && !log_dir.empty())
    return fail(Code::Invalid, fmt::format("{} is no dataDir of ZooKeeper: remove --restore-log-dir", options.file));
  if (kind == SourceKind::Witan) return std::optional<node::Backup>();
  if (!options.to.is_empty() || !options.key_file.empty() || !options.history.empty())
    return fail(Code::Invalid, "--to, --key-file and --history need a directory of `witan archive`");
  if (kind == SourceKind::Etcd) return std::optional(TRY(backup_from_etcd(options.file, disk, report)));
  return std::optional(TRY(backup_from_zookeeper({.data_dir = options.file, .data_log_dir = log_dir}, disk, report)));
}

}  // namespace witan::server
