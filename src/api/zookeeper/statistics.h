// Statistics of a server and its connections on one loop. Operators adds up those of all loops.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/zookeeper/codes.h"
#include "core/store/types.h"
#include "foundation/base/time.h"
#include "foundation/env/metrics.h"

namespace witan::api::zookeeper {

// Milliseconds from receiving the last byte of a request until its reply was written.
struct Latency {
  int64_t count = 0;
  int64_t total_ms = 0;
  int64_t min_ms = 0;  // 0 while count is 0
  int64_t max_ms = 0;

  void add(int64_t ms) {
    min_ms = count == 0 ? ms : std::min(min_ms, ms);
    max_ms = std::max(max_ms, ms);
    total_ms += ms;
    ++count;
  }
  void add(const Latency& other) {
    if (other.count == 0) return;
    min_ms = count == 0 ? other.min_ms : std::min(min_ms, other.min_ms);
    max_ms = std::max(max_ms, other.max_ms);
    total_ms += other.total_ms;
    count += other.count;
  }
  double average_ms() const { return count == 0 ? 0 : static_cast<double>(total_ms) / static_cast<double>(count); }
};

// The same times for /metrics, which no command resets.
struct RequestTimes {
  env::DurationHistogram reads;
  env::DurationHistogram writes;

  // Ignores pings.
  void add(OpCode op, Duration took);
};

// Statistics of one connection. Server::reset_connection_statistics() resets the counters.
struct ConnectionStatistics {
  uint32_t connection = 0;                 // its number on its loop
  std::string remote;                      // "127.0.0.1:4711"
  store::LeaseId session;                  // 0: none yet
  int64_t timeout_ms = 0;                  // negotiated; 0 without a session
  bool read_only = false;                  // the session exists only on this member
  bool reading = true;                     // false while reading is paused
  WallTime established;                    // when the connection was accepted
  uint64_t received = 0;                   // packets, including the connect request
  uint64_t sent = 0;                       // packets, including notifications
  size_t outstanding = 0;                  // requests without a reply
  std::string_view last_operation = "NA";  // ZooKeeper's name of four letters
  int64_t last_xid = 0;                    // -1: none since the last reset
  int64_t last_zxid = 0;                   // in the last reply to the client
  Instant last_response;                   // 0: none
  int64_t last_latency_ms = 0;
  Latency latency;
};

// Statistics of all connections of one loop.
struct ServerStatistics {
  size_t connections = 0;
  size_t sessions = 0;  // with a connection on this loop, without read-only sessions
  size_t read_only_sessions = 0;
  size_t outstanding = 0;
  uint64_t received = 0;
  uint64_t sent = 0;
  uint64_t bytes_received = 0;
  Latency latency;
  uint64_t connections_accepted = 0;  // since the server started, as are the counters below
  uint64_t connections_refused = 0;   // because there were too many, from one address or in total
  uint64_t sessionless_closed = 0;    // because they had no session in time
  uint64_t authentications_failed = 0;
  uint64_t stale_closed = 0;   // connections whose clients had seen a newer state than this member
  uint64_t watches_fired = 0;  // notifications
  // Values of `received`, `sent` and `bytes_received` that reset_statistics() has set to 0, added up.
  uint64_t received_before = 0;
  uint64_t sent_before = 0;
  uint64_t bytes_received_before = 0;
  size_t watches = 0;        // each kind of watch on a path of a connection counts as one
  size_t watched_paths = 0;  // distinct paths
  size_t watching_connections = 0;

  // Adds the statistics of another loop. A path that is watched on both loops counts twice.
  void add(const ServerStatistics& other);
};

// Data watches of each session, as `wchc` lists them. Paths are the clients' and sorted.
struct WatchListing {
  struct Item {
    store::LeaseId session;
    std::vector<std::string> paths;
  };
  std::vector<Item> sessions;  // by connection
};

// The name of an operation in the output of `cons`: "GETD" for getData.
std::string_view operation_name(int32_t type);

}  // namespace witan::api::zookeeper
