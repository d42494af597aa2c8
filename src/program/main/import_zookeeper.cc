#include "program/main/import_zookeeper.h"

#include <fmt/format.h>

#include "program/migrate/zookeeper/directory.h"
#include "program/migrate/zookeeper/make_store.h"
#include "program/migrate/zookeeper/report.h"
#include "program/server/existing_data.h"
#include "program/server/node_options.h"

namespace witan::server {
namespace {

namespace zookeeper = migrate::zookeeper;

// Creates the data directory and returns the report about it.
Result<std::string> create_data_directory(const ImportZookeeper& options, const node::DiskContext& context,
                                          zookeeper::Imported& imported) {
  const config::Config& target = *options.target;
  auto store = TRY(zookeeper::make_store(imported));
  const store::Revision revision = store->revision();
  const auto compare = [&](const store::Store& written) { return zookeeper::compare(written, imported); };
  const node::HistoryPlan plan = TRY(node::plan_new_history(*store, options.new_history));
  const auto identity =
      TRY(node::create_cluster_from_state(node_options(target), context, std::move(store), compare, plan));
  return fmt::format(
      "wrote {}: member {} of the new cluster {:x}, at zxid {:#x}; every node, list of ACLs and session was read back "
      "and compared\n{}import on no other machine, because each import makes a cluster of its own\n",
      target.data_dir, target.name, identity.cluster_id, revision.value, plan.text());
}

Result<> check_complete(env::Disk& disk, const zookeeper::Options& source, const zookeeper::Imported& imported) {
  TRY(zookeeper::check_skipped_snapshots(disk, source, imported));
  return zookeeper::check_has_logs(disk, source, "--data-log-dir");
}

}  // namespace

Result<> import_zookeeper(const ImportZookeeper& options, const node::DiskContext& context,
                          Function<void(std::string_view)>& write) {
  if (options.target) {
    // Checked before the data is read, which can take long. create_cluster_from_state() checks it again.
    const node::Options member = node_options(*options.target);
    TRY(node::check_single_member(member));
    TRY(node::check_vacant(member, context.disk));
  }
  const zookeeper::Options source{.data_dir = options.data_dir, .data_log_dir = options.data_log_dir};
  auto imported = TRY(zookeeper::read_directory(context.disk, source));
  Result<> complete = check_complete(context.disk, source, imported);
  if (!options.target) {
    // A dry run also serves to look into a single snapshot, so it prints the data before it fails.
    if (options.json) {
      zookeeper::write_json(imported, write);
    } else {
      write(zookeeper::describe(imported));
    }
    return complete;
  }
  TRY(complete);
  const std::string result = TRY(create_data_directory(options, context, imported));
  TRY(supersede_export(context.disk, options.data_dir, options.target->data_dir));
  write(zookeeper::describe(imported) + result);
  return {};
}

}  // namespace witan::server
