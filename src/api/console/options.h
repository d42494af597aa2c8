// Options of the console of one member, and what it needs from the rest of the process.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "core/serving/access/options.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/member_id.h"
#include "foundation/base/time.h"
#include "foundation/env/memory_budget.h"
#include "foundation/env/metrics.h"
#include "services/discovery/committer.h"
#include "services/discovery/live_view.h"

namespace witan::console {

struct Options {
  std::string endpoint;                   // for the commands that pages show; empty: there is no etcd port
  std::vector<std::string> hosts;         // names under which a browser may open the console without TLS
  const env::Metrics* metrics = nullptr;  // of the whole process; must outlive the console
  api::AccessOptions access;
  env::MemoryBudget memory;
  size_t max_write_bytes = size_t{3} << 19;  // of the keys and values of one write
};

// Asks another member for the result of its Console::report(). Called on the console's loop, where `done` runs.
using AskMember = Function<void(MemberId member, Duration timeout, Function<void(Result<Blob>)> done)>;

struct Datacenters {
  struct Server {
    std::string name;  // empty: it has never answered
    std::string address;
    std::string problem;  // empty: it answers
    bool has_leader = false;
  };
  struct One {
    std::string name;
    std::optional<Duration> round_trip;  // none: no server answers
    std::vector<Server> servers;
  };
  std::vector<One> others;
  std::string replication_error;  // only the leader of a secondary datacenter knows it
};

// With a view, all fields must be set.
struct Registry {
  const discovery::LiveView* view = nullptr;  // null: the member runs no registry
  discovery::Committer* committer = nullptr;
  Function<bool()> is_guarded;         // true if Consul's API judges its callers, or waits to do so
  Function<bool()> allows_by_default;  // a connection that no intention covers
  Function<Datacenters()> datacenters;
};

}  // namespace witan::console
