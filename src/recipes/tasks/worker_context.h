// WorkerContext: the settings and the requests that the parts of one Worker share.
#pragma once

#include <cstdint>
#include <string>

#include "client/connection/backoff.h"
#include "client/connection/batcher.h"
#include "client/connection/cache.h"
#include "client/connection/resumption.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/timetable.h"

namespace witan::tasks {

struct WorkerOptions {
  uint64_t random = 0;            // differs between all workers
  WorkerRecord record{};          // must pass check()
  Duration grace{};               // between stop() and the interruption of the handlers
  Duration timeout = seconds(5);  // for the last writes of a worker that stops
  FindZone find_zone = nullptr;   // null: the worker knows no time zone
  int64_t spares = 0;             // handlers beyond the capacity, which run in place of stuck ones
  bool has_patient_stop = false;  // a stop abandons no handler, unless an error has caused the stop
};

// Outlives the parts, and disables their callbacks only at its own destruction. So the destructor of a part must not
// run a callback.
struct WorkerContext {
  // Returns a cache of the keys below `prefix`. Each update of the cache schedules `reconcile`.
  client::Cache follow(const std::string& prefix, Function<void(const client::TableChange&)> on_change);
  // Runs `task` after the next pause of `backoff`.
  void later(Task task);
  // Whether the client repeats a request after this error, or ends its work.
  bool waits_after(const Error& error) const { return api.resumption().waits(error, life); }

  client::Session& session;
  client::Api& api;
  const Keys keys;
  const WorkerOptions options;
  const std::string name;  // the random part of the worker's name in keys
  // Ends the worker, unless the client waits after the error. The caller repeats its request.
  Function<void(const Error&)> on_error;
  env::OncePerTurn reconcile;  // derives the next steps from the state of all parts
  Batcher batcher;
  client::Life life = client::Life::Starting;  // Running since the first registration
  client::Backoff backoff{};
  Guard guard{};
};

}  // namespace witan::tasks
