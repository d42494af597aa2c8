#include "program/main/restore.h"

#include <utility>

#include <fmt/format.h>

#include "program/cli/cluster/backup_file.h"
#include "program/server/node_options.h"

namespace witan::server {
namespace {

std::string names(const config::Config& target) {
  std::string text;
  for (const config::NamedAddress& member : target.initial_cluster) text += (text.empty() ? "" : ", ") + member.name;
  return text;
}

std::string describe(const std::string& path, const store::Store& store) {
  const store::Usage usage = store.usage();
  std::string text = fmt::format("read {}: revision {}, {} keys, {} leases and sessions\n", path, store.revision(),
                                 usage.keys, usage.leases);
  if (usage.leases > 0) text += "a restored lease or session has its full time again, counted from the first start\n";
  for (const store::AlarmChange& alarm : store.alarms()) {
    text += fmt::format("the alarm {} of member {} was active; it is not restored\n",
                        alarm.kind == store::AlarmKind::Corrupt ? "CORRUPT" : "NOSPACE", alarm.member);
  }
  return text;
}

}  // namespace

Result<std::string> restore(const Restore& options, const node::DiskContext& context) {
  if (options.target) {
    // Checked before the file is read, which can take long. create_member_from_backup() checks it again.
    TRY(node::check_vacant(node_options(*options.target), context.disk));
  }
  const auto file = TRY(context.disk.open(options.file, env::OpenMode::Read));
  cli::BackupContents contents = TRY(cli::read_backup(options.file, *file, nullptr));
  node::Backup backup{.store = std::move(contents.store), .checksum = std::move(contents.checksum)};
  std::string text = describe(options.file, *backup.store);
  if (!options.target) return text + "the file is whole; nothing was written\n";
  const config::Config& target = *options.target;
  const store::Revision revision = backup.store->revision() + options.revision_bump;
  backup.revision_bump = options.revision_bump;
  const auto identity = TRY(node::create_member_from_backup(node_options(target), context, std::move(backup)));
  text += fmt::format("wrote {}: member {} of the new cluster {:x} ({}), at revision {}\n", target.data_dir,
                      target.name, identity.cluster_id, names(target), revision);
  if (options.revision_bump == 0) text += kBumpAdvice;
  if (target.initial_cluster.size() > 1) {
    text += "restore the same file with the same --initial-cluster on every other member before it starts\n";
  }
  return text;
}

}  // namespace witan::server
