// Options of the etcd API of one member.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "api/etcd/snapshot_container.h"
#include "core/serving/access/options.h"
#include "core/serving/pages.h"
#include "foundation/base/time.h"
#include "foundation/env/memory_budget.h"

namespace witan::env {
class Metrics;
}

namespace witan::api {
class RefusingPort;
}

namespace witan::api::etcd {

// Versions in the responses of Status and Snapshot. Clients choose features by them.
inline constexpr const char* kVersion = "3.7.1";
inline constexpr const char* kStorageVersion = "3.7.0";
// gRPC refuses a message that exceeds the request limit by more than this, as in etcd.
inline constexpr size_t kMessageOverhead = size_t{512} << 10;

struct Options {
  size_t max_request_bytes = size_t{3} << 19;  // 1.5 MiB
  size_t max_txn_operations = 128;
  bool gateway = true;              // serves JSON below /v3/
  bool peers_use_https = false;     // members have certificates, so clients see and send https:// in peer URLs
  uint32_t max_streams = 10'000;    // open calls per connection
  size_t max_connections = 20'000;  // per loop; further connections are closed at once
  Duration election_timeout = seconds(1);
  // Time between progress notifications of an idle watch. Up to a tenth is added at random, so that notifications of
  // many clients do not coincide.
  Duration progress_interval = seconds(600);
  // Unsent bytes of one watch stream above which its watchers stop receiving live events and read history later.
  size_t watch_buffer_bytes = size_t{2} << 20;
  size_t max_watches_per_stream = 1'000'000;
  env::MemoryBudget memory;  // above its limit, large answers are refused
  // Time for unary calls to finish when the server stops.
  Duration stop_grace = seconds(2);
  uint64_t seed = 1;  // for the random part of progress_interval
  // Metrics of the whole process, for /metrics. If null, /metrics does not exist. Must outlive the server.
  const env::Metrics* metrics = nullptr;
  // Host names that lead to the members also after their IP addresses have changed, for MemberList.
  std::vector<std::string> lasting_names;
  AccessOptions access;
  bool needs_access_control = false;  // without it, the member would reject the clients of other machines
  Pages* pages = nullptr;             // null: there is no console; must outlive the server
  RefusingPort* port = nullptr;       // of the clients; null: it never refuses; must outlive the server
  // For the tools of etcd. If null, they receive the same file as `witan backup`.
  MakeSnapshotContainer foreign_snapshots = nullptr;
};

}  // namespace witan::api::etcd
