#include "program/main/import_etcd.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/auth/rights.h"
#include "core/node/bootstrap.h"
#include "foundation/base/printable.h"
#include "foundation/wire/json.h"
#include "program/cli/cluster/backup_file.h"
#include "program/cli/cluster/contents.h"
#include "program/cli/cluster/progress.h"
#include "program/main/restore.h"
#include "program/migrate/etcd/import.h"
#include "program/server/node_options.h"
#include "services/registry/records.h"

namespace witan::server {
namespace {

// Runs before the file is read, which can take long.
Result<> check_import_target(const ImportEtcd& options, const config::Config& target, env::Disk& disk) {
  if (!options.has_name && target.initial_cluster.size() > 1) {
    return fail(Code::Invalid, "--initial-cluster has several members: say with --name which of them this is");
  }
  TRY(node::make_initial_identity(node_options(target), ""));
  return node::check_vacant(node_options(target), disk);
}

// A database consists of whole sectors, so further bytes are its checksum.
Result<std::string> warning_about_skipped_hash(const std::string& path, env::Disk& disk) {
  constexpr uint64_t kSectorBytes = 512;
  const auto file = TRY(disk.open(path, env::OpenMode::Read));
  if (TRY(file->size()) % kSectorBytes != 0) return "--skip-hash-check has no effect with a file that has a checksum";
  return "the database of one member may lack acknowledged writes, because after a crash the last writes are only in "
         "etcd's log: if you can, start etcd and save a snapshot with `witan backup FILE --endpoints ADDRESS`";
}

// Consul's entries are keys, so a permission of etcd on a wide range also covers the entries.
void note_roles_that_reach_consul(migrate::etcd::Imported& imported) {
  const std::string root = registry::Settings().kv_root;
  const std::string end = auth::end_of_prefix(root);
  for (const auth::Role& role : imported.store->access()->roles) {
    const auth::Rights rights = auth::Rights::compile(role.grants, {}, false);
    const bool reads = rights.allows_some(auth::Resource::Key, auth::Verb::Read, {root, end});
    const bool writes = rights.allows_some(auth::Resource::Key, auth::Verb::Write, {root, end});
    if (role.name == auth::kRoot || (!reads && !writes)) continue;
    imported.notes.push_back(fmt::format(
        "the users of the role {} can also {} Consul's entries, which are the keys below {}: narrow the role before "
        "Consul's clients store secrets",
        printable(role.name), reads ? "read" : "write", root));
  }
}

}  // namespace

Result<migrate::etcd::Imported> read_etcd_snapshot(const ImportEtcd& options, env::Disk& disk,
                                                   const migrate::etcd::OnProgress& progress) {
  using migrate::etcd::Checksum;
  if (disk.list(options.file)) {
    return fail(
        Code::Invalid,
        fmt::format(
            "{} is a directory: save a snapshot of the running etcd with `witan backup FILE --endpoints ADDRESS`, "
            "and name that file",
            options.file));
  }
  const auto file = TRY(disk.open(options.file, env::OpenMode::Read));
  if (TRY(cli::is_wrapped_backup(*file))) {
    return fail(Code::Invalid, fmt::format("{}: it is a backup of Witan, which `witan restore` reads", options.file));
  }
  auto imported = migrate::etcd::import_snapshot(
      *file, options.skip_hash_check ? Checksum::Optional : Checksum::Required, progress);
  if (imported) {
    note_roles_that_reach_consul(*imported);
    return imported;
  }
  const Error& error = imported.error();
  if (error.code != Code::Corrupt) return fail(error.code, fmt::format("{}: {}", options.file, error.message));
  return fail(error.code, fmt::format("{} is damaged {}; copy it again from its origin, or save a new snapshot",
                                      options.file, error.message));
}

Result<std::string> import_etcd(const ImportEtcd& options, const node::DiskContext& context) {
  if (options.target) TRY(check_import_target(options, *options.target, context.disk));
  cli::Progress progress;
  migrate::etcd::Imported imported = TRY(read_etcd_snapshot(options, context.disk, progress.callback()));
  wire::JsonWriter json;
  cli::write_contents(json.open('{').field("file", options.file), *imported.store);
  json.field("notes", imported.notes);
  std::string text =
      fmt::format("read {}: {}; every record was compared\n", options.file, cli::describe_contents(*imported.store));
  for (const std::string& note : imported.notes) text += fmt::format("note: {}\n", note);
  std::vector<std::string> warnings;
  if (options.target) warnings = warnings_about_founders(*options.target);
  if (options.skip_hash_check) warnings.push_back(TRY(warning_about_skipped_hash(options.file, context.disk)));
  json.field("warnings", warnings);
  for (const std::string& warning : warnings) text += fmt::format("warning: {}\n", warning);
  if (!options.target) return options.json ? json.close('}').take() + '\n' : text + "nothing was written\n";

  const config::Config& target = *options.target;
  const node::HistoryPlan plan = TRY(node::plan_new_history(*imported.store, options.new_history));
  const store::Revision revision = imported.store->revision() + plan.revision_bump;
  progress.show("writing and checking the data directory");
  node::Backup backup{
      .store = std::move(imported.store), .checksum = imported.checksum, .takes_any_name = !options.has_name};
  backup.follow(plan);
  const node::Identity identity =
      TRY(node::create_member_from_backup(node_options(target), context, std::move(backup)));
  json.field("data_dir", target.data_dir).field("cluster_id", fmt::format("{:x}", identity.cluster_id));
  write_history_plan(json, revision, plan);
  if (options.json) return json.close('}').take() + '\n';
  text += fmt::format("wrote {}: {} of the new cluster {:x}, at revision {}\n", target.data_dir,
                      target.initial_cluster.size() > 1 ? "member " + target.name : "the only member",
                      identity.cluster_id, revision);
  text += plan.text();
  if (target.initial_cluster.size() > 1) {
    text += "import the same file with the same --initial-cluster on every other member before it starts\n";
  }
  return text;
}

}  // namespace witan::server
