// StateRebuild: builds the state of an entry again from this member's snapshot and log, because the digest of the state
// differs from the majority's (core S7). Runs on the state's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "core/node/state/snapshots.h"
#include "core/raft/types.h"
#include "core/store/store.h"
#include "foundation/base/function.h"

namespace witan::node {

class StateRebuild {
 public:
  // Access to the data on this member's disk. All callbacks run on the state's loop.
  struct Sources {
    Function<void(raft::Index index, Task done)> when_durable;
    Function<void(Function<void(Result<std::optional<LoadedSnapshot>>)> done)> load_snapshot;
    // Reads entries [from, to] from the log, about `max_bytes` of them. Missing entries are left out.
    Function<void(raft::Index from, raft::Index to, size_t max_bytes, Function<void(std::vector<raft::Entry>)> done)>
        read_log;
  };
  // Errors: Corrupt (an entry is missing or damaged), Io. The member cannot continue after an error.
  using Done = Function<void(Result<std::unique_ptr<store::Store>>)>;

  explicit StateRebuild(Sources sources) : sources_(std::move(sources)) {}

  // Builds the state at `target`, with Store::first_level() as given. Requires that no rebuild is running.
  void start(raft::Index target, uint32_t first_level, Done done);
  // Drops the rebuild, if one is running. Its `done` does not run.
  void cancel() { job_.reset(); }
  // True from start() until `done` receives a store, and for good after an error.
  bool running() const { return job_ != nullptr; }

 private:
  struct Job {
    raft::Index target;
    uint32_t first_level = 0;
    Done done;
    std::unique_ptr<store::Store> store;
    raft::Index reached;  // of `store`
  };

  void load(const std::shared_ptr<Job>& job);
  void replay(const std::shared_ptr<Job>& job);
  // Returns an error if the entries do not continue the job's store.
  static Result<> apply(Job& job, const std::vector<raft::Entry>& entries);

  Sources sources_;
  std::shared_ptr<Job> job_;  // callbacks for an earlier job are ignored
};

}  // namespace witan::node
