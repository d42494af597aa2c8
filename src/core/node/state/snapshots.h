// Snapshots: writes snapshot files of the state in slices, while the state continues to change, and loads them (core
// S4, D3). Runs on the state's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "core/raft/types.h"
#include "core/store/snapshot.h"
#include "core/wal/snapshot_files.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"

namespace witan::node {

struct LoadedSnapshot {
  raft::SnapshotMeta meta;
  uint64_t bytes = 0;  // size of the file
  std::unique_ptr<store::Store> store;
};
// Loads the newest snapshot on disk. nullopt: there is none. Blocks. Errors: Corrupt, Io.
Result<std::optional<LoadedSnapshot>> load_newest(wal::SnapshotFiles& files);
// Writes the whole state, which must not change during the call. Blocks. Error: Io.
Result<> append_state(wal::SnapshotWriter& writer, store::Store& store);

class Snapshots {
 public:
  // `files` is used on `worker` only, which posts its results to the state's loop. `newest_bytes` is the size of the
  // newest file.
  Snapshots(std::shared_ptr<wal::SnapshotFiles> files, env::Worker& worker, uint64_t newest_bytes, Logger logger);
  ~Snapshots();

  // Writes a snapshot of `store` as it is now. The file is completed only after durable(meta.index) was called, because
  // a snapshot must not contain entries that are not durable on this member (core S4). `done` receives the size of the
  // file, or the error.
  void write(store::Store& store, raft::SnapshotMeta meta, Function<void(Result<uint64_t>)> done);
  // The log is durable up to `index`.
  void durable(raft::Index index);
  bool writing() const { return job_ != nullptr; }
  uint64_t newest_bytes() const { return newest_bytes_; }
  // Cancels the snapshot in progress, because its store is about to be destroyed.
  void abandon();

  // Loads the newest snapshot on the worker. nullopt: there is none.
  void load(Function<void(Result<std::optional<LoadedSnapshot>>)> done);

 private:
  struct Job;
  struct OnWorker;

  void on_written(const std::shared_ptr<OnWorker>& worker);
  void write_piece();
  void finish_job(Result<uint64_t> result);

  std::shared_ptr<wal::SnapshotFiles> files_;
  env::Worker& worker_;
  Logger logger_;
  std::unique_ptr<Job> job_;
  uint64_t newest_bytes_ = 0;
};

}  // namespace witan::node
