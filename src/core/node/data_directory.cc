#include "core/node/data_directory.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "core/node/bootstrap.h"
#include "core/node/membership.h"
#include "core/node/standing.h"
#include "core/node/state/replay_check.h"
#include "core/node/state/snapshots.h"
#include "core/store/snapshot.h"
#include "core/wal/recovery.h"
#include "core/wal/snapshot_files.h"
#include "foundation/base/check.h"
#include "foundation/base/coding.h"
#include "foundation/base/rng.h"

namespace witan::node {
namespace {

constexpr raft::Term kFirstTerm(1);
constexpr raft::Index kMembership(1);
// The lowest index of the first state of a cluster that starts with existing data. It is higher than that of the
// membership, so that a member whose log has only the membership receives the state as a snapshot.
constexpr raft::Index kFirstState(2);

std::string_view file_of(Change change) { return change == Change::Restore ? "restoring" : "recovering"; }

// The log of a new cluster begins with the membership, the same entry on every member, because the membership is stored
// nowhere else (core M2).
Result<> create_log(const Options& options, const DiskContext& context, const Identity& identity) {
  auto opened = TRY(wal::Log::open(context.disk, log_directory(options), log_options(options, context.seed),
                                   Logger(context.log, "log")));
  if (identity.initial_configuration.empty()) return {};
  const raft::Entry membership{.term = kFirstTerm,
                               .index = kMembership,
                               .kind = raft::EntryKind::Membership,
                               .data = Blob(identity.initial_configuration)};
  return opened.log->append(wal::Batch{.hard_state = raft::HardState{kFirstTerm, kNoMember, kMembership},
                                       .cut_from = {},
                                       .entries = std::span(&membership, 1),
                                       .restart_after = {}});
}

bool has_file(env::Disk& disk, const std::string& directory, std::string_view name) {
  const auto names = disk.list(directory);
  return names && std::ranges::find(*names, name) != names->end();
}

// Deletes the files of an interrupted start. No member used them, because the identity is written last.
Result<> clear_leftovers(const Options& options, env::Disk& disk) {
  for (const std::string& directory : {log_directory(options), snapshot_directory(options)}) {
    const auto names = disk.list(directory);
    if (!names && names.error().code == Code::NotFound) continue;
    if (!names) return std::unexpected(names.error());
    for (const std::string& name : *names) {
      TRY(disk.remove(directory + "/" + name));
    }
    if (!names->empty()) TRY(disk.sync_directory(directory));  // before the mark of a restore can end
  }
  // A new cluster can have the id of an earlier one in this directory.
  return remove_applied_state(disk, options.data_dir);
}

// Moves the files of one folder. A folder that does not exist has none.
Result<> move_files(env::Disk& disk, const std::string& from, const std::string& to) {
  const Result<std::vector<std::string>> names = disk.list(from);
  if (!names) return names.error().code == Code::NotFound ? Result<>() : names.error();
  TRY(disk.make_directory(to));
  for (const std::string& name : *names)
    TRY(disk.rename(fmt::format("{}/{}", from, name), fmt::format("{}/{}", to, name)));
  TRY(disk.sync_directory(to));
  return disk.sync_directory(from);
}

Result<> write_state(wal::SnapshotFiles& files, const raft::SnapshotMeta& meta, store::Store& store) {
  auto writer = TRY(files.write(meta));
  TRY(append_state(*writer, store));
  TRY(writer->finish());
  return {};
}

// Starts an empty log after the state's entry, which no member can request.
Result<> begin_log_after(const Options& options, const DiskContext& context, raft::Index index) {
  auto opened = TRY(wal::Log::open(context.disk, log_directory(options), log_options(options, context.seed),
                                   Logger(context.log, "log")));
  return opened.log->append(wal::Batch{.hard_state = raft::HardState{kFirstTerm, kNoMember, index},
                                       .cut_from = {},
                                       .entries = {},
                                       .restart_after = index});
}

// Initializes a vacant directory for `identity`, a founding member, with the state `store`.
Result<> initialize_with_state(const Options& options, const DiskContext& context, const Identity& identity,
                               std::unique_ptr<store::Store> store, Function<Result<>(const store::Store&)> check) {
  auto configuration = TRY(raft::decode_configuration(identity.initial_configuration));
  const auto lock = TRY(lock_directory(options, context.disk));
  // Checked again, because another process may have used the directory before it was locked.
  TRY(check_vacant(options, context.disk));
  TRY(begin_change(context.disk, options.data_dir, Change::Restore));
  TRY(clear_leftovers(options, context.disk));
  auto files =
      TRY(wal::SnapshotFiles::open(context.disk, snapshot_directory(options), Logger(context.log, "snapshot")));

  const raft::Index index = std::max(kFirstState, raft::Index(store->applied_index()) + 1);
  store->advance(index.value);
  const store::Digest digest = store->digest();
  const raft::SnapshotMeta meta{.index = index, .term = kFirstTerm, .configuration = std::move(configuration)};
  TRY(write_state(*files, meta, *store));
  store.reset();  // frees the memory for the copy that is read back
  const auto loaded = TRY(load_newest(*files));
  CHECK(loaded.has_value() && loaded->store->digest() == digest,
        "the state that was read back differs from the written one");
  TRY(check(*loaded->store));

  TRY(begin_log_after(options, context, index));
  TRY(write_identity(context.disk, options.data_dir, identity));
  (void)end_change(context.disk, options.data_dir, Change::Restore);  // no longer needed, because the identity exists
  return {};
}

}  // namespace

std::string log_directory(const Options& options) { return options.data_dir + "/log"; }
std::string snapshot_directory(const Options& options) { return options.data_dir + "/snapshots"; }

wal::LogOptions log_options(const Options& options, uint64_t seed) {
  wal::LogOptions log;
  log.segment_bytes = options.log_segment_bytes;
  log.seed = Rng(seed).fork("log").next();
  return log;
}

Result<std::unique_ptr<env::DirectoryLock>> lock_directory(const Options& options, env::Disk& disk) {
  TRY(disk.make_directory(options.data_dir));
  return disk.lock(options.data_dir);
}

// A start writes only the membership before the identity, and a restore marks the directory before it writes more.
Result<> check_no_orphaned_data(const Options& options, env::Disk& disk) {
  if (has_file(disk, options.data_dir, file_of(Change::Restore))) return {};
  const auto is_empty = [&](const std::string& directory) {
    const auto names = disk.list(directory);
    return !names || names->empty();  // the next access to the directory reports the error
  };
  const auto has_only_membership = [&] {
    const auto log = wal::recover(disk, log_directory(options), raft::Index(UINT64_MAX), Logger());
    return log && log->state.index.last() <= kMembership;
  };
  if (is_empty(snapshot_directory(options)) && (is_empty(log_directory(options)) || has_only_membership())) return {};
  return fail(Code::Exists, fmt::format("{} has a log or snapshots, but lacks the file 'identity', like an incomplete "
                                        "copy: put that file back, or empty the directory to begin without that data",
                                        options.data_dir));
}

Result<> abandon_restore(const Options& options, env::Disk& disk) {
  if (!has_file(disk, options.data_dir, file_of(Change::Restore))) return {};
  if (!has_file(disk, options.data_dir, "identity")) TRY(clear_leftovers(options, disk));
  return end_change(disk, options.data_dir, Change::Restore);
}

Result<> set_data_aside(const Options& options, env::Disk& disk, const std::string& folder) {
  Options aside;
  aside.data_dir = folder;
  TRY(disk.make_directory(folder));
  TRY(move_files(disk, log_directory(options), log_directory(aside)));
  return move_files(disk, snapshot_directory(options), snapshot_directory(aside));
}

// A joiner gets all data from its cluster, so it can start. But the files may be the last copy of another cluster.
Result<> initialize_directory(const Options& options, const DiskContext& context, const Identity& identity) {
  if (const Result<> unused = check_no_orphaned_data(options, context.disk); !unused) {
    if (!identity.initial_configuration.empty()) return unused;
    const std::string folder = fmt::format("{}/former-{}", options.data_dir, identity.directory_uuid);
    TRY(set_data_aside(options, context.disk, folder));
    Logger(context.log, "node")
        .warn(
            "{} had data without the file 'identity'. That data is now in {}: delete the folder when you no longer "
            "need it",
            options.data_dir, folder);
  }
  TRY(clear_leftovers(options, context.disk));
  TRY(create_log(options, context, identity));
  return write_identity(context.disk, options.data_dir, identity);
}

Result<> check_vacant(const Options& options, env::Disk& disk) {
  const auto names = disk.list(options.data_dir);
  if (!names && names.error().code == Code::NotFound) return {};
  if (!names) return std::unexpected(names.error());
  // Files of an interrupted start or import, and of a new file system.
  constexpr std::array<std::string_view, 11> kHarmless = {"addresses",    "addresses.tmp", "applied",  "founding",
                                                          "founding.tmp", "identity.tmp",  "lock",     "log",
                                                          "lost+found",   "restoring",     "snapshots"};
  for (const std::string& name : *names) {
    if (name == "identity") {
      return fail(Code::Exists, fmt::format("the data directory {} already belongs to a member; name an empty one",
                                            options.data_dir));
    }
    if (std::ranges::find(kHarmless, name) == kHarmless.end()) {
      return fail(Code::Exists, fmt::format("the data directory {} is not empty, it contains {}; name an empty one",
                                            options.data_dir, name));
    }
  }
  return check_no_orphaned_data(options, disk);
}

Result<> begin_change(env::Disk& disk, const std::string& data_dir, Change change) {
  const auto file = disk.open(fmt::format("{}/{}", data_dir, file_of(change)), env::OpenMode::Create);
  if (!file && file.error().code != Code::Exists) return std::unexpected(file.error());
  auto synced = disk.sync_directory(data_dir);
  if (!synced) (void)end_change(disk, data_dir, change);
  return synced;
}

Result<> end_change(env::Disk& disk, const std::string& data_dir, Change change) {
  const auto removed = disk.remove(fmt::format("{}/{}", data_dir, file_of(change)));
  if (!removed && removed.error().code != Code::NotFound) return removed;
  return disk.sync_directory(data_dir);
}

Result<> check_unfinished_change(env::Disk& disk, const std::string& data_dir) {
  const auto names = disk.list(data_dir);
  if (!names) return {};  // the next access to the directory reports the error
  const auto has = [&](std::string_view name) { return std::ranges::find(*names, name) != names->end(); };
  if (has(file_of(Change::Recover))) {
    return fail(Code::Refused, describe(Standing::Interrupted, {}, data_dir) + ": run it again");
  }
  if (!has(file_of(Change::Restore)) || has("identity")) return {};
  return fail(Code::Refused,
              fmt::format("`witan restore` or `witan import` did not finish in {}, which has no data yet: "
                          "run the command again; or empty the directory to begin without that data",
                          data_dir));
}

Result<> check_single_member(const Options& options) {
  if (!options.join_existing && options.initial_cluster.size() == 1) return {};
  return fail(
      Code::Invalid,
      "existing data can only start a cluster of one member: name only this member in --initial-cluster, start it, and "
      "let the others join it (witan member add)");
}

Result<Identity> create_cluster_from_state(const Options& options, const DiskContext& context,
                                           std::unique_ptr<store::Store> store,
                                           Function<Result<>(const store::Store&)> check, const HistoryPlan& plan) {
  TRY(check_single_member(options));
  TRY(check_vacant(options, context.disk));
  Rng rng = Rng(context.seed).fork("uuid");
  auto identity = make_initial_identity(options, make_uuid(rng));
  if (!identity) return identity;
  if (plan.revision_bump != 0) TRY(store->begin_cluster(identity->cluster_id, plan.revision_bump, plan.steps));
  TRY(initialize_with_state(options, context, *identity, std::move(store), std::move(check)));
  return identity;
}

Result<Identity> create_member_from_backup(const Options& options, const DiskContext& context, Backup backup) {
  if (options.join_existing) {
    return fail(Code::Invalid, "a backup starts a new cluster: omit --initial-cluster-state, or set it to new");
  }
  TRY(check_vacant(options, context.disk));
  Rng rng = Rng(context.seed).fork("uuid");
  auto identity = make_initial_identity(options, make_uuid(rng));
  if (!identity) return identity;
  if (backup.takes_any_name && options.initial_cluster.size() == 1) identity->name.clear();
  identity->lineage = backup.lineage;
  CHECK(backup.checksum.size() >= 8, "the backup has no checksum");
  identity->cluster_id = make_cluster_id(
      {identity->cluster_id, get_fixed64(backup.checksum.data()), static_cast<uint64_t>(backup.revision_bump)}, "");
  if (backup.plan.holds_writes()) {
    identity->cluster_id = make_cluster_id({identity->cluster_id, static_cast<uint64_t>(backup.plan.hold_ms)}, "");
  }
  TRY(backup.store->begin_cluster(identity->cluster_id, backup.revision_bump, backup.plan));
  const auto no_check = [](const store::Store&) { return Result<>(); };
  TRY(initialize_with_state(options, context, *identity, std::move(backup.store), no_check));
  return identity;
}

bool keep_entries_after(const raft::SnapshotMeta& snapshot, std::vector<raft::Entry>& entries) {
  if (!entries.empty() && entries.front().index == snapshot.index && entries.front().term == snapshot.term) {
    entries.erase(entries.begin());
    return true;
  }
  if (!entries.empty() && entries.front().index == snapshot.index + 1) return true;
  entries.clear();
  return false;
}

}  // namespace witan::node
