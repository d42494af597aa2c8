// Drainer: drains a participant, and waits until it has no replica and is no holder (rules P5, P7).
//
// The drainer only writes a key that marks the participant, and then polls. The controller moves the replicas away. A
// *holder* is a participant that is still recorded as having the data of a partition.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"
#include "recipes/placement/holder_reads.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Keeps trying while no server answers. The destructor ends the waiting, but the participant stays drained. All calls
// and callbacks run on the loop of the Api. Callbacks must not destroy the drainer.
class Drainer {
 public:
  struct Handlers {
    Function<void(size_t replicas)> on_progress;  // after each change of the number
    // The last callback. Errors: NotFound for an unknown placement or id; Refused if the participant was enabled
    // meanwhile; those of the servers.
    Function<void(Result<>)> on_end;
  };

  // `api` must outlive the drainer. `id` must pass check_id().
  Drainer(client::Api& api, Keys keys, std::string id, DrainRecord drain, Handlers handlers);

 private:
  // Reads the keys of the participant at one revision. on_read() stores the drain if it is missing.
  void read();
  void on_read(const Result<Ranges>& ranges);
  // Reports the progress of a drain that has begun, and ends the drain or reads again.
  void follow(const Ranges& ranges);
  // Calls on_progress if the number has changed.
  void report(size_t replicas);
  // Stores the drain, if the definition was created at `definition` and the drain was last modified at `over`.
  void write(Revision definition, Revision over);
  // Reads again after an outage; ends after any other error.
  void on_error(const Error& error);

  client::Api& api_;
  const Keys keys_;
  const std::string id_;
  const DrainRecord drain_;
  Handlers handlers_;
  bool begun_ = false;     // a read has found the drain
  uint64_t restores_ = 0;  // Api::restores() at the last read
  std::optional<size_t> replicas_;
  Definition definition_;                    // at the beginning of the drain
  bool was_live_ = false;                    // the participant was registered at some read
  std::optional<std::string> next_holders_;  // the first key of the next page; none while replicas are left
  client::Backoff backoff_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::placement
