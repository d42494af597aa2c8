#include "program/server/stray_cluster_variable.h"

#include <optional>

#include <fmt/format.h>

#include "core/node/founding/origin.h"
#include "core/node/identity.h"
#include "foundation/os/disk.h"

namespace witan::server {
namespace {

// A new member needs no cluster file if other settings name its cluster, or if no other machine can reach its clients'
// ports.
bool is_complete_without_file(const config::Config& config) {
  if (config.given.contains("initial-cluster") || config.join_existing || !config.peer_listen) return true;
  for (const auto& listen : {config.etcd_listen, config.zookeeper.listen, config.consul.listen}) {
    if (listen && !listen->is_loopback()) return false;
  }
  return true;
}

}  // namespace

Result<> check_stray_cluster_variable(const config::Config& config) {
  const bool is_serve = !config.etcd.is_command && !config.zookeeper.file && !config.consul.options.own_node;
  if (!config.stray_cluster_variable || config.cluster.file || !is_serve) return {};
  os::Disk disk;
  const std::optional<node::Identity> identity = TRY(node::read_identity(disk, config.data_dir));
  if (identity ? !node::founding::origin_of(identity->token) : is_complete_without_file(config)) return {};
  return fail(
      Code::Invalid,
      fmt::format("WITAN_CLUSTER={} names no cluster file, {}", *config.stray_cluster_variable,
                  identity ? "but this cluster was founded with one: correct the path"
                           : "so this new member would not be secured: correct the path, or unset the variable"));
}

}  // namespace witan::server
