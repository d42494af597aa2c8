// The parts of a member's data directory, and the initialization of an empty one. The identity is written last, so that
// a directory without an identity was never used by a member.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/node/identity.h"
#include "core/node/new_history.h"
#include "core/node/node.h"
#include "core/store/store.h"
#include "core/wal/log.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/disk.h"

namespace witan::node {

// Access to the disk for functions that work on a data directory without a running node. All of them block. `disk` and
// `log` must outlive the call.
struct DiskContext {
  env::Disk& disk;
  LogSink* log = nullptr;
  uint64_t seed = 0;  // for all random values: identities, the log's generations
  WallTime now{};     // for the lineage of a recovered cluster
};

std::string log_directory(const Options& options);
std::string snapshot_directory(const Options& options);
wal::LogOptions log_options(const Options& options, uint64_t seed);

// Creates the directory if it does not exist. Errors: Exists if another process has locked the directory, Io.
Result<std::unique_ptr<env::DirectoryLock>> lock_directory(const Options& options, env::Disk& disk);

// Moves the log and the snapshots into `folder`, which is created. Error: Io.
Result<> set_data_aside(const Options& options, env::Disk& disk, const std::string& folder);

// Initializes the locked directory for `identity`, with an empty state. Files of an interrupted start are deleted.
// A joiner sets the data of an earlier member aside.
// Errors: Io; for a founder, those of check_no_orphaned_data().
Result<> initialize_directory(const Options& options, const DiskContext& context, const Identity& identity);

// Checks that the directory is free for a new member. Writes nothing. Error: Exists if the directory belongs to a
// member, or contains unknown files or orphaned data.
Result<> check_vacant(const Options& options, env::Disk& disk);
// For a directory without an identity. Error: Exists if its log or its snapshots are those of a member that has run.
Result<> check_no_orphaned_data(const Options& options, env::Disk& disk);

// Marks a data directory with an empty file while a command changes it. A start refuses a marked directory, because an
// interrupted command can leave a directory that looks empty, or like that of a member without its cluster.
enum class Change : uint8_t { Restore, Recover };
// The file is created or deleted on stable storage when these functions return.
Result<> begin_change(env::Disk& disk, const std::string& data_dir, Change change);
Result<> end_change(env::Disk& disk, const std::string& data_dir, Change change);
// Deletes the files and the mark of an interrupted restore, if there is one.
Result<> abandon_restore(const Options& options, env::Disk& disk);
// Checks that no command was interrupted while it changed the directory. Error: Refused, with the command that must be
// repeated.
Result<> check_unfinished_change(env::Disk& disk, const std::string& data_dir);

// Checks that the options describe a new cluster with one member. Error: Invalid.
Result<> check_single_member(const Options& options);

// Initializes a vacant directory for the only member of a new cluster whose state is `store`. The next start continues
// from this state, and joining members receive the state as a snapshot. `check` gets the store as the start will read
// it; if `check` fails, the directory stays vacant. All or nothing, and on stable storage on return. Errors: as
// check_single_member() and check_vacant(), of `check`, Io.
Result<Identity> create_cluster_from_state(const Options& options, const DiskContext& context,
                                           std::unique_ptr<store::Store> store,
                                           Function<Result<>(const store::Store&)> check, const HistoryPlan& plan = {});

struct Backup {
  void follow(const HistoryPlan& history) {
    revision_bump = history.revision_bump;
    plan = history.steps;
  }

  std::unique_ptr<store::Store> store;
  std::string checksum;       // of the file, at least eight bytes
  int64_t revision_bump = 0;  // Store::begin_cluster()
  // A single member then accepts the name of each start, because the dialects have different defaults.
  bool takes_any_name = false;
  store::RestorePlan plan{};
  founding::Lineage lineage{};
  uint64_t cluster = 0;  // of which the backup was taken; 0: the backup does not say
};
// Initializes a vacant directory for one member of a new cluster whose state comes from a backup. Members that use the
// same file, initial cluster, token, bump and hold form one cluster, because the cluster id is computed from all of
// these. So the cluster refuses members of the old cluster, and members that were started without the backup or with
// another backup. All or nothing, like create_cluster_from_state(). Errors: Invalid (the options, the bump), Exists,
// Io.
Result<Identity> create_member_from_backup(const Options& options, const DiskContext& context, Backup backup);

// Keeps the entries after `snapshot`, the newest snapshot, when a member starts. Returns false and drops all entries if
// none are known to follow the snapshot: the log ends there, or the snapshot came from the leader and is newer than the
// log (core D3).
bool keep_entries_after(const raft::SnapshotMeta& snapshot, std::vector<raft::Entry>& entries);

}  // namespace witan::node
