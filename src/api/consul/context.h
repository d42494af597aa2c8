// Context: the parts of the registry that an endpoint with Route::call and a background task may use.
#pragma once

#include <string>

#include "api/consul/names.h"
#include "core/node/client.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"

namespace witan::api::consul {

class Authority;
class FailoverCheck;
class Federation;
class Gate;
class Leaves;
class Replicator;
class MemberMonitor;
class Verifiers;

// Actions of the whole process. All are called on the loop of the registry, and call `done` on that loop. A null
// function means that the process lacks the action.
struct Process {
  using Action = Function<void(Function<void(Result<>)> done)>;
  Action reload;  // reads the configuration again, as SIGHUP does
  Action leave;   // ends the process; a client agent deletes its node first
  Function<void(Function<void(env::MetricPage)> done)> measure;  // gathers the metrics of the whole process
  // Makes a client agent use the server with this peer port.
  Function<void(env::Address server, Function<void(Result<>)> done)> join;
  // Stores a token of /v1/agent/token for the next start. `kind` is a name of kProcessTokens.
  Function<void(std::string kind, std::string token, Function<void(Result<>)> done)> save_token;
};

// Outlives all endpoints. A callback of `member` may run after the end of the registry, so it needs `guard`.
struct Context {
  env::Loop& loop;
  LiveView& live;
  Committer& committer;
  Gate& gate;
  node::Client* member;  // null in a client agent, which calls only routes with Route::local
  Process& process;
  Logger log;
  Guard guard;
  Leaves* leaves = nullptr;
  // These are null in a client agent.
  MemberMonitor* monitor = nullptr;
  Federation* federation = nullptr;
  Authority* authority = nullptr;
  Verifiers* verifiers = nullptr;
  FailoverCheck* failover = nullptr;
  Replicator* replicator = nullptr;  // also null in the primary datacenter
};

}  // namespace witan::api::consul
