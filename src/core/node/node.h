// Node: one member, with recovery, consensus, state and peers. APIs use a member through node::Client.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/client.h"
#include "core/store/feature_level.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"
#include "foundation/env/address.h"
#include "foundation/env/cluster_time.h"
#include "foundation/env/disk.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/name_service.h"
#include "foundation/env/network.h"

namespace witan::node {

struct Options {
  std::string name = "n1";
  std::string data_dir;
  env::Address peer_listen;              // without a host: no other member can connect, for a cluster of one
  bool peer_port_optional = false;       // a cluster of one also runs if `peer_listen` cannot be used
  std::string peer_url;                  // at which other members reach this one
  std::vector<std::string> client_urls;  // shown to clients
  std::string zookeeper;                 // "host:port", shown to ZooKeeper clients; empty: ZooKeeper is not served

  MemberWishes wishes;
  std::set<std::string> seeds;     // "host:port" of the peer ports that know where the members are (core M1f)
  bool has_cluster_file = false;   // as in MemberRecord
  bool leaves_when_slow = true;    // core M14
  Duration directory_check{};      // the interval at which an idle member checks its directory (core G5); 0: never
  uint64_t cleared_copy_mark = 0;  // core M19
  uint64_t ignored_successor = 0;  // core M20

  // Used only if the data directory is empty.
  struct Initial {
    std::string name;
    std::string peer_url;
    uint32_t number = 0;   // 1-254 and unique, for all members or for none; none: numbered in the order of the names
    bool learner = false;  // not all members can be learners
    // Further fields of MemberRecord. If they are empty, the members publish them after they have started.
    std::string zookeeper = {};
    uint16_t election_port = 0;
    std::string directory_uuid = {};
  };
  std::vector<Initial> initial_cluster;
  bool join_existing = false;
  bool adds_itself = false;  // with `join_existing`: asks the cluster to add this member as a learner
  // If not set, a new cluster gets the default token, and an existing directory is accepted with any token.
  std::optional<std::string> token;

  Duration heartbeat = milliseconds(100);
  Duration election = milliseconds(1000);
  uint64_t snapshot_entries = 1'000'000;
  uint64_t snapshot_bytes = 0;  // 0: 64 MiB, or more for a large state
  uint64_t keep_entries = 5'000;
  uint64_t log_segment_bytes = uint64_t{64} << 20;
  size_t max_request_bytes = 1536 * 1024;
  Duration auto_compaction = seconds(3600);
  int64_t history_bytes = int64_t{1} << 30;
  int64_t memory_quota = 0;                         // 0: none
  int64_t max_kept_quota = 0;                       // as in UpkeepOptions
  env::ClusterTime cluster_time{};                  // shared with the APIs
  env::MemoryBudget client_memory;                  // shared with the APIs
  bool enforce_znode_quotas = false;                // writes above a hard ZooKeeper quota are refused
  Duration session_allowance = milliseconds(1000);  // see StateMachineOptions
  Duration idle_scan = seconds(60);
  Duration slow_request{};                            // longer requests are logged; zero: none is
  uint32_t max_feature_level = store::kFeatureLevel;  // the cluster's level does not rise above it (core C5)
  uint32_t written_at =
      0;  // the level of a log whose directory does not show it (core/node/first_level.h); 0: not known

  // The sizes of the pieces in which long work runs: reads, replication (raft::Options) and ends of leases (core L4a).
  // There are no flags for them, because only tests need other values.
  size_t read_slice = 4096;  // keys
  size_t max_append_bytes = size_t{1} << 20;
  size_t max_inflight_messages = 256;
  size_t max_tail_bytes = size_t{32} << 20;
  int64_t lease_keys_at_once = 0;  // store::Settings; 0: unchanged
  bool campaigns_in_order = true;  // raft::Options; without the order, tests get more split votes
};

class Observer;

// The environment of a member. All of it outlives the node.
struct Environment {
  env::Disk& disk;
  env::Network& network;
  env::Loop& loop;           // runs consensus and the callers of Node
  env::Loop& state_loop;     // runs the state machine; may be the same loop
  env::Worker& log_worker;   // writes and syncs of the log; replies on `loop`
  env::Worker& file_worker;  // snapshot files; replies on `loop`
  LogSink* log = nullptr;
  uint64_t seed = 0;  // for all random values: timeouts, identities
  Observer* observer = nullptr;
  env::Metrics* metrics = nullptr;         // receives the member's metrics; null: none are collected
  env::NameService* names = nullptr;       // null: the seeds have no names
  Duration (*processor_time)() = nullptr;  // that the process has used; null: not known
};

// The work of Node::prepare() that waits for other members. The destructor abandons the work, and drops its callback.
class Preparation {
 public:
  virtual ~Preparation() = default;
};

class Node {
 public:
  // Initializes an empty data directory for a member of a new cluster, or of a running cluster, whose members are then
  // asked for this member's identity. Does nothing if the directory already has an identity. Call it on the
  // environment's loop, which must run; `done` runs once. Errors name the cause and the remedy: the name is missing in
  // the initial cluster, no member answers, the member was not added yet. The result may be null; keep it until `done`
  // has run, and destroy it before the environment.
  [[nodiscard]] static std::unique_ptr<Preparation> prepare(const Options& options, const Environment& environment,
                                                            Function<void(Result<>)> done);

  // Locks and recovers a prepared data directory. Blocks until the directory is read. Errors: another process has
  // locked the directory, the log is damaged, the directory belongs to another cluster.
  static Result<std::unique_ptr<Node>> open(Options options, Environment environment);
  // Requires: the loops of the environment have stopped, and its workers run no more work.
  ~Node();

  // Creates a Client for an API loop; call it before start(). Destroy the Client on `loop` or after `loop` has stopped.
  std::unique_ptr<Client> make_client(env::Loop& loop);

  // Finds out whether this directory is a copy, or its cluster was replaced (core M19, M20). Call it before start(), on
  // the environment's `loop`. `done` runs later, when the member may start, and so perhaps never; its errors are those
  // of the disk. Until then `on_wait` gets the reasons of a wait that needs an operator.
  void check_start(Function<void(const std::string&)> on_wait, Function<void(Result<>)> done);
  // Runs at most once, if the member learns only after start() that it must not run. The process should call stop(),
  // and begin again with open() and check_start(), which gives the reason.
  void on_displaced(Task displaced);
  // Listens for peers and starts consensus. Call it on the environment's `loop`. Errors: the peer address cannot be
  // used.
  Result<> start();
  // Runs once, when this member can serve: a leader is known and this member has caught up with it.
  void on_ready(Task ready);
  // Runs on the environment's `loop` after each change of the member's progress.
  void on_progress(Function<void(const MemberProgress&)> listener);
  // Runs at most once, after an error that the member cannot survive. The process must end with this message.
  void on_fatal(Function<void(Error)> fatal);
  // Runs at most once, after the cluster has removed this member. The process should call stop() and end with this
  // message.
  void on_removed(Function<void(Error)> removed);
  // Answers the calls of ask_report() on other members. `report` runs on the environment's `loop`, and so must its
  // argument. The node does not read the bytes.
  void on_report(Function<void(Function<void(Blob)>)> report);
  // Asks another member for its report. Call
  // it on the environment's `loop`, where `done` runs. Errors: the member is not connected, or does not answer in time.
  void ask_report(MemberId member, Duration timeout, Function<void(Result<Blob>)> done);
  // The same pair for the login tokens in use. `answer` gets the sender and its bytes.
  void on_token_uses(Function<Blob(MemberId, std::string_view)> answer);
  void send_token_uses(MemberId member, Blob uses, Duration timeout, Function<void(Result<Blob>)> done);
  // Sets the only members that this member keeps and admits as leader (core M17). Call it on the environment's `loop`.
  void set_wanted(std::set<std::string> names);
  // Transfers leadership, answers waiting requests, syncs the log, then calls `done`. Call it on the environment's
  // `loop`.
  void stop(Task done);

  // The number of client requests without an answer. Call it on the environment's `state_loop`.
  size_t pending() const;
  uint64_t cluster_id() const;
  MemberId member_id() const;
  // True if the newest configuration has only this member. Call it on the environment's `loop`, or before start().
  bool is_alone() const;
  // True if the cluster has never had another member, under the same rule.
  bool was_always_alone() const;
  // The other members of that configuration, under the same rule.
  std::vector<MemberId> other_members() const;
  // By how much the clocks of a majority are ahead of this member's (core C4). 0 for a few seconds, or if unknown.
  Duration clock_error() const;

 private:
  struct Core;
  explicit Node(std::unique_ptr<Core> core);
  std::unique_ptr<Core> core_;
};

}  // namespace witan::node
