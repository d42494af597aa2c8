// ClusterConfig: the settings of a member that runs with a cluster file.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "program/settings/cluster_file.h"

namespace witan::config {

struct ClusterConfig {
  std::string path;                 // empty: the member has no cluster file
  std::optional<ClusterFile> file;  // read only by `witan serve`
  bool has_name = false;            // a setting names the member
  std::string bind;
  std::string advertise;
  std::optional<bool> tls;  // none: true, unless the file has adopted the cluster
  std::vector<std::string> certificate_hosts;
  Duration certificate_lifetime = std::chrono::days(90);
  std::optional<bool> may_found;  // none: only a restore, or a bootstrap on the first day of the file
  std::string members_file;
  std::string survivor;            // of --recover
  uint64_t abandoned_cluster = 0;  // of --recover
  std::string restore_from;        // these four as the arguments of `witan restore`
  std::string restore_to;
  std::string restore_history;
  std::string restore_key_file;
  bool restore_old_credentials = false;
  std::string restore_log_dir;             // dataLogDir, if restore_from is a dataDir of ZooKeeper
  std::set<std::string> restore_founders;  // empty: those of the file
  bool end_sessions = true;                // these three as in node::HistoryOptions
  std::optional<Duration> hold_writes;
  int64_t revision_bump = 0;
  uint64_t cleared_copy_mark = 0;  // also without a cluster file
  uint64_t ignored_successor = 0;
  // Derived from the seeds, for clients that follow the membership.
  std::vector<std::string> names_for_etcd_clients;
  bool hides_zookeeper_ips = false;
};

}  // namespace witan::config
