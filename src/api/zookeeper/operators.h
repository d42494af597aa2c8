// Operators: collects the data for four-letter words and the AdminServer from all API loops of a member. Each loop
// receives the query as a task and posts its result back, so that no lock is needed (ARCHITECTURE.md, rule 7).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/zookeeper/options.h"
#include "api/zookeeper/server.h"
#include "api/zookeeper/statistics.h"
#include "core/node/client.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/machine.h"
#include "foundation/env/metrics.h"

namespace witan::api::zookeeper {

// Data that does not change while the process runs. Shared by all loops.
struct ServerInfo {
  std::string version;  // "3.9.5-witan-0.1.0, built on 2026-01-31 12:00 UTC"
  Options options;
  std::vector<std::string> whitelist = {"srvr"};  // of four-letter words; "*": all
  int client_port = 0;                            // -1: none, like the next
  int secure_client_port = -1;
  std::string data_dir;
  int64_t server_id = 0;  // from ZooKeeper's configuration file; 0: there was none
  // From a configuration file that lists several servers; 0: none.
  int64_t init_limit = 0;
  int64_t sync_limit = 0;
  uint16_t quorum_port = 0;
  uint16_t election_port = 0;
  std::string initial_configuration;                             // the text of the configuration file
  std::vector<std::pair<std::string, std::string>> environment;  // "os.name", "Linux"
  std::vector<std::pair<std::string, std::string>> properties;   // -Dname=value
  Instant started;

  bool allows(std::string_view word) const;
};

class AdminServer;

// The servers of one loop, which are accessed on that loop only.
struct LoopHandle {
  env::Loop* loop = nullptr;
  Server* server = nullptr;
  AdminServer* admin = nullptr;
};
using LoopHandles = std::shared_ptr<const std::vector<std::shared_ptr<LoopHandle>>>;

// Selects the parts of a Report that are collected in addition to the totals.
struct Wanted {
  bool connections = false;
  bool watches = false;
  bool sessions = false;
  bool members = false;
  bool machine = false;
  bool metrics = false;            // of the whole process
  bool reset_server = false;       // resets the server's statistics after reading them
  bool reset_connections = false;  // resets the connections' statistics after reading them

  // While access control is on, only root may ask for such a report.
  bool is_private() const { return connections || watches || sessions || reset_server || reset_connections; }
};

struct Report {
  ServerStatistics statistics;                    // of all loops
  std::vector<ConnectionStatistics> connections;  // loop by loop, oldest first
  WatchListing watches;                           // by session
  node::StateStats state_stats;
  std::vector<node::MemberInfo> members;
  env::MachineStats machine;
  env::MetricPage measured;
  node::View view;
  int64_t zxid = 0;
  std::string mode;  // Server::mode() of the loop that made the query
  Instant now;
  WallTime wall;

  bool serving() const { return mode != "null"; }
  bool read_only() const { return mode == "ro"; }
  bool alone() const { return state_stats.members <= 1; }
  // "standalone", "leader", "follower", "observer", "read-only"
  std::string_view server_state() const;
};

// One object for each loop; all calls are made on the thread of `loop`. The constructor's arguments outlive the object.
// `machine` may be null.
class Operators {
 public:
  Operators(env::Loop& loop, node::Client& client, Server& server, std::shared_ptr<const ServerInfo> info,
            LoopHandles handles, env::Machine* machine);
  Operators(const Operators&) = delete;
  Operators& operator=(const Operators&) = delete;

  // Sets the source of Wanted::metrics, which outlives this object. Without it Report::measured is empty.
  void read_metrics(const env::Metrics& metrics) { metrics_ = &metrics; }

  // Collects a report. Calls `done` later, on this loop, unless this object is destroyed first.
  void survey(const Wanted& wanted, Function<void(const Report&)> done);
  // The mode of this loop's server.
  const AccessControl& access() const { return server_.access(); }
  std::string_view mode() const { return server_.mode(); }
  const ServerInfo& info() const { return *info_; }

 private:
  struct Survey;
  void part_done(const std::shared_ptr<Survey>& survey);
  void ask_loop(const std::shared_ptr<Survey>& survey, const std::shared_ptr<LoopHandle>& handle);

  env::Loop& loop_;
  node::Client& client_;
  Server& server_;
  const std::shared_ptr<const ServerInfo> info_;
  const LoopHandles handles_;
  env::Machine* machine_;
  const env::Metrics* metrics_ = nullptr;
  Guard guard_;
};

}  // namespace witan::api::zookeeper
