#include "program/main/cluster_start.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/node/founding/origin.h"
#include "core/node/identity.h"
#include "foundation/os/disk.h"
#include "foundation/os/interfaces.h"
#include "foundation/os/log.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/terminal.h"
#include "program/main/restore.h"
#include "program/server/founding/arrive.h"
#include "program/server/serve.h"

namespace witan::server {
namespace {

// A certificate begins with its authority, so that it is also valid for a client whose clock is behind.
Result<> issue_own_certificates(config::Config& config) {
  const config::ClusterConfig& cluster = config.cluster;
  if (config.tls.clients.files.certificate != cluster.path) return {};
  const os::Validity valid = TRY(os::validity_of_authority(cluster.file->signer()));
  if (const WallTime now = os::wall_time(); now < valid.begin || now > valid.end) {
    const bool has_successor = now > valid.end && cluster.file->authorities.size() > 1 && !cluster.file->newest_signs;
    return fail(
        Code::Invalid,
        fmt::format("the clock of this machine shows {}, but the authority in {} is valid from "
                    "{} to {}: correct the clock, or {}",
                    wire::time_text(now), cluster.path, wire::time_text(valid.begin), wire::time_text(valid.end),
                    has_successor
                        ? "let the new authority sign: run `witan cluster rotate FILE switch`, and copy the file again"
                        : "see `witan cluster rotate --help`"));
  }
  config.tls.clients.files.issue = [cluster, valid]() -> Result<std::string> {
    std::set<std::string> hosts(cluster.certificate_hosts.begin(), cluster.certificate_hosts.end());
    for (const os::InterfaceAddress& one : os::network_interfaces()) hosts.insert(one.address);
    // The common name is not the member's name, which may also be that of a user.
    const os::CertificateRequest request{.kind = os::CertificateRequest::Kind::Member,
                                         .name = "Witan member",
                                         .hosts = {hosts.begin(), hosts.end()},
                                         .begin = valid.begin,
                                         .end = {os::wall_time().ms + cluster.certificate_lifetime / milliseconds(1)}};
    const os::CertifiedKey made = TRY(os::make_certificate(request, &cluster.file->signer()));
    return made.certificate + made.key;
  };
  return {};
}

Result<> check_file_of_directory(const config::Config& config, const node::Identity& identity) {
  const config::ClusterFile& file = *config.cluster.file;
  const std::optional<node::founding::Origin> origin = node::founding::origin_of(identity.token);
  if (origin ? origin->file_id == file.id : file.founders == 0) return {};
  return fail(Code::Invalid,
              fmt::format("the cluster in {} was not founded with {}: {}", config.data_dir, config.cluster.path,
                          origin ? "copy the cluster file from another member, or use an empty --data-dir"
                                 : "make a file for it with `witan init --adopt`, or use an empty --data-dir, "
                                   "with --restore-from for a backup or the data of etcd or ZooKeeper"));
}

Result<BackupReader> backup_reader_of(const config::Config& config) {
  const config::ClusterConfig& cluster = config.cluster;
  if (cluster.restore_from.empty()) return BackupReader();
  Restore restore{.file = cluster.restore_from,
                  .key_file = cluster.restore_key_file,
                  .history = cluster.restore_history,
                  .has_old_credentials = cluster.restore_old_credentials,
                  .new_history = founding::history_options(cluster),
                  .target = config};
  if (!cluster.restore_to.empty()) restore.to = TRY(cli::parse_moment("--restore-to", cluster.restore_to));
  return [restore] {
    os::Disk disk;
    const auto log = os::make_log_sink({.format = restore.target->log_format, .level = restore.target->log_level});
    Result<node::Backup> backup = read_for_founding(restore, disk, Logger(log.get(), "founding"));
    const bool may_name_a_flag = !backup && backup.error().code != Code::Io && backup.error().code != Code::Corrupt;
    if (may_name_a_flag) {
      backup.error().message +=
          ". At a start, the flags for an archive are --restore-to, --restore-key-file and --restore-history";
    }
    return backup;
  };
}

Result<BackupReader> prepare_cluster_start(config::Config& config) {
  TRY(issue_own_certificates(config));
  BackupReader reader = TRY(backup_reader_of(config));
  os::Disk disk;
  const std::optional<node::Identity> identity = TRY(node::read_identity(disk, config.data_dir));
  if (!identity) return reader;
  TRY(check_file_of_directory(config, *identity));
  // A container may get a new host name with its old volume.
  if (!config.cluster.has_name && !identity->name.empty()) config.name = identity->name;
  return reader;
}

}  // namespace

int serve_with_cluster_file(config::Config config) {
  const Result<BackupReader> reader = prepare_cluster_start(config);
  if (reader) return serve(config, *reader);
  cli::print_error("witan: " + reader.error().message);
  return 1;
}

}  // namespace witan::server
