#include "program/server/founding/arrive.h"

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "core/node/founding/arrival.h"
#include "program/server/founding/startup_wait.h"
#include "program/server/founding/waiting_probes.h"

namespace witan::server::founding {
namespace {

// A file of `witan init --adopt` founds only a restored cluster, with one founder for each seed. A single seed may be
// the name of any number of servers, each of which could then restore a cluster of its own.
size_t number_of_founders(const config::ClusterConfig& cluster) {
  const config::ClusterFile& file = *cluster.file;
  if (!cluster.restore_founders.empty()) return cluster.restore_founders.size();
  if (file.founders != 0 || cluster.restore_from.empty()) return file.founders;
  if (!file.named_founders.empty()) return file.named_founders.size();
  return file.seeds.size() > 1 ? file.seeds.size() : 0;
}

// Another moment or history of the same archive is another restore.
std::string source_of_restore(const config::ClusterConfig& cluster) {
  std::string source = cluster.restore_from;
  if (!cluster.restore_to.empty()) source += " --restore-to " + cluster.restore_to;
  if (!cluster.restore_history.empty()) source += " --restore-history " + cluster.restore_history;
  return source;
}

node::founding::ArrivalPlan plan_of_arrival(const config::Config& config) {
  const config::ClusterConfig& cluster = config.cluster;
  // A spare that has replaced a voter still has the setting --spare.
  const bool only_joins = (config.spare || config.join_existing) && !cluster.restore_founders.contains(config.name);
  return {.file_id = cluster.file->id,
          .founders = cluster.may_found != false && !only_joins ? number_of_founders(cluster) : 0,
          .named_founders = cluster.restore_founders.empty() ? cluster.file->named_founders : cluster.restore_founders,
          .abandoned_cluster = cluster.abandoned_cluster,
          .is_survivor = cluster.survivor == config.name,
          .is_adopted = cluster.file->founders == 0,
          .restore_from = source_of_restore(cluster),
          .file_created = cluster.file->created,
          .may_bootstrap_late = cluster.may_found == true,
          .history = history_options(cluster)};
}

}  // namespace

node::HistoryOptions history_options(const config::ClusterConfig& cluster) {
  return {
      .end_sessions = cluster.end_sessions, .hold_writes = cluster.hold_writes, .revision_bump = cluster.revision_bump};
}

bool is_founder(const config::Config& config) {
  const node::founding::ArrivalPlan plan = plan_of_arrival(config);
  return plan.founders != 0 && (plan.named_founders.empty() || plan.named_founders.contains(config.name));
}

Result<bool> arrive(const config::Config& config, const node::Options& options, const Entrance::Parts& parts,
                    std::function<Result<node::Backup>()> read_backup) {
  const Logger log(parts.environment.log, "founding");
  node::founding::ArrivalPlan plan = plan_of_arrival(config);
  plan.read_backup = std::move(read_backup);
  StartupWait wait(parts.loop, parts.supervisor, log);
  node::founding::Arrival arrival(options, std::move(plan), parts.environment);
  WaitingProbes probes(parts.loop, [&arrival] { return arrival.reason(); });
  for (const env::Address& address : config.etcd.metrics_listen) TRY(probes.listen(parts.clients, address));
  arrival.start([&](const Result<>& arrived) { wait.end(arrived); });
  return wait.run();
}

// Every restart runs the check, so the probes and the supervisor learn only of a wait that needs an operator.
Result<bool> await_place(const config::Config& config, node::Node& node, const Entrance::Parts& parts) {
  const Logger log(parts.environment.log, "server");
  StartupWait wait(parts.loop, parts.supervisor, log, nullptr);
  std::string reason;
  std::optional<WaitingProbes> probes;
  const auto on_wait = [&](const std::string& why) {
    reason = why;
    parts.supervisor.notify("READY=1\nSTATUS=waiting: " + reason);
    if (probes) return;
    probes.emplace(parts.loop, [&reason] { return reason; });
    for (const env::Address& address : config.etcd.metrics_listen) {
      if (const Result<> opened = probes->listen(parts.clients, address); !opened) wait.end(opened);
    }
  };
  const Guard guard;  // after a signal, the check outlives this function
  node.check_start(guard.wrap(on_wait), guard.wrap([&wait](const Result<>& checked) { wait.end(checked); }));
  return wait.run();
}

}  // namespace witan::server::founding
