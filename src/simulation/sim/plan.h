// Plan: the description of a simulated world: the cluster, its machines and network, the clients and the faults. A seed
// determines the plan, so that a world can be repeated.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "foundation/base/time.h"
#include "simulation/sim/system.h"

namespace witan::sim {

// Settings of all members. Small limits make rare paths frequent, for example snapshots and reads in several slices.
struct MemberSettings {
  Duration heartbeat = milliseconds(100);
  Duration election = milliseconds(1000);

  uint64_t snapshot_entries = 1000;  // entries between two snapshots
  uint64_t keep_entries = 100;       // entries before the snapshot that stay in the log
  uint64_t segment_bytes = uint64_t{64} << 10;

  size_t append_bytes = size_t{1} << 20;  // of entries in one message to a follower
  size_t inflight_messages = 256;         // messages to a follower that are not answered yet
  size_t tail_bytes = size_t{1} << 20;    // of applied entries kept in memory for slow followers

  size_t read_slice = 4096;  // keys that a read examines in one slice
  size_t watch_buffer_bytes = size_t{64} << 10;
  int64_t lease_keys_at_once = 0;  // 0: the product's default, which is more keys than any lease of a world owns

  Duration auto_compaction = seconds(3600);
  int64_t history_bytes = int64_t{1} << 30;
  int64_t memory_quota = 0;  // 0: none; otherwise a client fills the quota from time to time

  Duration zookeeper_tick = milliseconds(500);  // sessions may be as short as two ticks

  bool consul = false;             // members serve Consul's HTTP API
  size_t consul_topics = 100'000;  // topics whose last change a view remembers
};

struct Machines {
  bool one_loop = false;  // consensus, state machine and API of a member share one loop
  size_t api_loops = 1;
  Duration task_cost = std::chrono::microseconds(20);   // time that a loop needs for each task
  Duration disk_time = std::chrono::microseconds(300);  // average time of a disk operation
};

enum class Recipe : uint8_t { Messages, Tasks, Configuration, Placement, Mirror, Changes };

// The number of clients of each kind, and their load.
struct Clients {
  size_t kv = 4;
  size_t kv_readers = 0;  // the number of kv clients that only read
  size_t watchers = 3;
  size_t lease = 2;
  size_t lock = 2;
  size_t election = 2;
  size_t keys = 8;  // all etcd clients together use so many keys

  size_t znode = 0;       // read, write and watch the same few znodes
  size_t znode_lock = 0;  // queue for a lock with ephemeral sequential znodes
  size_t znodes = 5;      // all znode clients together use so many znodes

  size_t deaf = 0;     // send many requests and read no answer
  size_t greedy = 0;   // exceed the window of writes, the memory for clients and the quota of a prefix
  size_t library = 0;  // use the C++ client library

  Recipe recipe = Recipe::Messages;
  size_t with_recipe = 0;     // use only this recipe of the library
  size_t consul_writers = 0;  // change KV entries and services
  size_t consul_readers = 0;  // send blocking queries
  size_t consul_lockers = 0;  // have sessions and compete for locks
  size_t guests = 0;          // have rights that an administrator changes; above 0, access control is on

  Duration think = milliseconds(20);  // average time between two calls of a client
  size_t value_bytes = 16;            // maximum, without the part that makes the value unique
};

// The average number of each fault in 100 seconds; 0: never. docs/internals/guarantees/faults.md describes the faults
// and their limits.
struct FaultRates {
  int power_loss = 0;
  int kill = 0;
  int restart = 0;  // a clean stop, then a start
  int pause = 0;
  int slow_apply = 0;
  int outage = 0;  // all members are down for longer than the leases of most programs last

  int slow_disk = 0;
  int stalled_disk = 0;
  int full_disk = 0;
  int bit_rot = 0;
  int old_copy = 0;  // a machine's data is replaced by an older copy

  int partition = 0;
  int stream_cut = 0;
  int stream_stall = 0;
  int slow_network = 0;
  int clock_change = 0;

  int membership_change = 0;
  int leader_transfer = 0;
  int leader_churn = 0;  // several leaders in a row fail or transfer their leadership
  int compaction = 0;
  int replacement = 0;  // a new machine with an empty disk takes the address of a member
  int removal_in_outage = 0;

  int client_reconnect = 0;
  int client_pause = 0;  // pauses and partitions of clients can be longer than a lease lasts
  int client_partition = 0;
  int client_clock = 0;
  int client_wall_clock = 0;  // jumps by seconds, hours or years, and is right again when the faults end
  int stranger = 0;           // a process that is no member connects to a member's peer port
};

// Access control for the programs that use the library.
struct Logins {
  Duration token_ttl = seconds(2);
  bool jwt = false;           // a token expires although it is in use
  Duration enabled_after{0};  // above 0, access control is switched on under the running programs
};

struct Plan {
  uint64_t seed = 0;
  size_t members = 3;        // at the beginning
  bool cluster_key = false;  // members share a cluster key and use TLS
  // Above zero, spares with this setting replace voters, and no operator changes the members.
  Duration replace_after{};
  MemberSettings settings;
  Machines machines;
  NetworkOptions network;
  Clients clients;
  std::optional<Logins> logins;

  FaultRates faults;
  Duration fault_period = seconds(20);   // then all faults end, and the cluster must recover
  Duration rest_patience = seconds(60);  // the limit for that recovery, and for the last work of the clients
  bool only_leader_churn = false;        // the only faults are failures and transfers of leaders
  bool random_order = true;              // events of equal time run in a random order
};

Plan draw_plan(uint64_t seed);
// Draws the same cluster and faults, but nearly all clients use the C++ client library, and clients fail, too. Also
// draws the conditions that programs meet: logins, a tight quota, frequent compactions, wrong clocks and outages.
Plan draw_library_plan(uint64_t seed);
// The same, but nearly all clients use one recipe of the library.
Plan draw_recipe_plan(uint64_t seed, Recipe recipe);
// As draw_library_plan() without its conditions, but nearly all clients use Consul's HTTP API.
Plan draw_consul_plan(uint64_t seed);
// The same, but access control is on, and nearly all clients are guests.
Plan draw_access_plan(uint64_t seed);
// Formats the plan as one line.
std::string describe(const Plan& plan);

}  // namespace witan::sim
