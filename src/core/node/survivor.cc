#include "core/node/survivor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/node/first_level.h"
#include "core/node/membership.h"
#include "core/node/standing.h"
#include "core/node/state/snapshots.h"
#include "core/wal/recovery.h"
#include "core/wal/snapshot_files.h"
#include "foundation/base/check.h"
#include "foundation/base/rng.h"

namespace witan::node {
namespace {

// Gives read-only access to code that would also delete outdated files.
class ReadOnlyDisk final : public env::Disk {
 public:
  explicit ReadOnlyDisk(env::Disk& disk) : disk_(disk) {}
  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override {
    CHECK(mode != env::OpenMode::Create, "a read-only disk cannot create {}", path);
    return disk_.open(path, env::OpenMode::Read);
  }
  Result<std::vector<std::string>> list(const std::string& directory) override { return disk_.list(directory); }
  Result<std::unique_ptr<env::DirectoryLock>> lock(const std::string& directory) override {
    return disk_.lock(directory);
  }
  Result<> make_directory(const std::string&) override { return {}; }
  Result<> rename(const std::string&, const std::string&) override { return {}; }
  Result<> remove(const std::string&) override { return {}; }
  Result<> sync_directory(const std::string&) override { return {}; }

 private:
  env::Disk& disk_;
};

Options in_directory(const std::string& data_dir) {
  Options options;
  options.data_dir = data_dir;
  return options;
}

Result<> apply(const raft::Entry& entry, Survivor& survivor) {
  survivor.last_term = entry.term;
  survivor.last_index = entry.index;
  if (entry.kind == raft::EntryKind::Command) {
    const auto command = store::decode(entry.data.view());
    if (!command) {
      return fail(command.error().code,
                  fmt::format("entry {} of the log cannot be applied: {}", entry.index, command.error().message));
    }
    survivor.store->apply(entry.index.value, *command, false);
    return {};
  }
  survivor.store->advance(entry.index.value);
  if (entry.kind != raft::EntryKind::Membership) return {};
  survivor.configuration = TRY(raft::decode_configuration(entry.data.view()));
  return {};
}

// 0 if `entries` lack the applied entry.
raft::Index last_applied(const std::optional<AppliedState>& applied, const std::vector<raft::Entry>& entries) {
  if (!applied) return raft::Index(0);
  const auto entry = std::ranges::find(entries, applied->index, &raft::Entry::index);
  return entry != entries.end() && entry->term == applied->term ? entry->index : raft::Index(0);
}

bool has_other_voters(const Survivor& survivor) {
  return std::ranges::any_of(survivor.configuration.members, [&](const raft::Member& member) {
    return member.id != survivor.identity.member && survivor.configuration.is_voter(member.id);
  });
}

Result<> read_state(const Options& options, const DiskContext& context, MemberProcess process, Survivor& survivor) {
  ReadOnlyDisk disk(context.disk);
  auto files = TRY(wal::SnapshotFiles::open(disk, snapshot_directory(options), Logger(context.log, "snapshot")));
  auto newest = TRY(load_newest(*files));
  raft::SnapshotMeta meta;
  survivor.store = std::make_unique<store::Store>();
  if (newest) {
    meta = std::move(newest->meta);
    survivor.store = std::move(newest->store);
  }
  const wal::Tail tail = process == MemberProcess::Stopped ? wal::Tail::Final : wal::Tail::Growing;
  auto log = TRY(wal::recover(disk, log_directory(options), meta.index, Logger(context.log, "log"), tail));
  if (log.state.segments.empty()) {
    return fail(Code::Corrupt,
                fmt::format("{} has no log; restore a backup instead: witan restore --help", log_directory(options)));
  }
  const wal::LogIndex& index = log.state.index;
  if (index.last() >= meta.index && index.first() > meta.index + 1) {
    return fail(Code::Corrupt, fmt::format("{}: the log begins with entry {}, but the newest snapshot ends at {}; "
                                           "restore a backup instead: witan restore --help",
                                           options.data_dir, index.first(), meta.index));
  }
  survivor.hard_state = log.state.hard_state;
  survivor.hard_state.commit = std::max(survivor.hard_state.commit, meta.index);
  survivor.last_term = meta.term;
  survivor.last_index = meta.index;
  survivor.configuration = std::move(meta.configuration);
  keep_entries_after({.index = meta.index, .term = meta.term, .configuration = {}}, log.entries);
  const auto applied = read_applied_state(disk, options.data_dir, survivor.identity.cluster_id);
  TRY(settle_first_level(
      survivor.store,
      {.snapshots = *files, .entries = log.entries, .applied = applied, .written_at = options.written_at}));
  const raft::Index committed = std::max(survivor.hard_state.commit, last_applied(applied, log.entries));
  for (const raft::Entry& entry : log.entries) {
    // The log of the only voter is a quorum.
    const bool is_confirmed = entry.index <= committed || !has_other_voters(survivor);
    if (!is_confirmed && process == MemberProcess::Running) break;
    if (!is_confirmed && entry.kind == raft::EntryKind::Command) ++survivor.unconfirmed;
    TRY(apply(entry, survivor));
    if (applied && applied->index == entry.index && applied->term == entry.term) {
      TRY(compare_replay(*applied, survivor.store->digest(), options.data_dir));
    }
  }
  return {};
}

Result<Identity> identity_of_member(const std::string& data_dir, const DiskContext& context) {
  auto identity = TRY(read_identity(context.disk, data_dir));
  if (!identity) {
    TRY(check_unfinished_change(context.disk, data_dir));
    ReadOnlyDisk disk(context.disk);
    TRY(check_no_orphaned_data(in_directory(data_dir), disk));
    return fail(Code::NotFound,
                fmt::format("{} is not the data directory of a member: name the one that the member was "
                            "started with (--data-dir), or its folder 'witan' under `consul agent` or a zoo.cfg",
                            data_dir));
  }
  return std::move(*identity);
}

Standing standing_in(const std::string& data_dir, const DiskContext& context, const Identity& identity) {
  return standing_of(identity, !check_unfinished_change(context.disk, data_dir));
}

// The configuration that follows `before`, with `self` as the only member.
raft::Configuration single_member(const raft::Configuration& before, const raft::Member& self, WallTime now) {
  raft::Configuration after = before;
  after.joint = false;
  after.members = {{.id = self.id, .incoming = raft::Suffrage::Voter, .outgoing = {}, .info = self.info}};
  // A joint configuration already lists its leaving members as removed, and the survivor may be among them.
  std::erase_if(after.removed, [&](MemberId id) { return before.find(id) != nullptr; });
  for (const raft::Member& member : before.members) {
    if (member.id != self.id) after.removed.push_back(member.id);
  }
  std::ranges::sort(after.removed);
  ++after.version;
  after.changed = now;
  return after;
}

}  // namespace

Result<Survivor> read_survivor(const std::string& data_dir, const DiskContext& context, uint32_t written_at) {
  Options options = in_directory(data_dir);
  options.written_at = written_at;
  // Read before the directory is locked, because locking creates a file in it.
  Identity identity = TRY(identity_of_member(data_dir, context));
  Survivor survivor;
  survivor.lock = TRY(lock_directory(options, context.disk));
  survivor.warning = warning_about_data(standing_in(data_dir, context, identity), identity, data_dir);
  survivor.identity = std::move(identity);
  TRY(read_state(options, context, MemberProcess::Stopped, survivor));
  return survivor;
}

Result<StateCopy> copy_state(const std::string& data_dir, const DiskContext& context, MemberProcess process) {
  Survivor member;
  member.identity = TRY(identity_of_member(data_dir, context));
  if (standing_of(member.identity) == Standing::Removed) return removed_error(member.identity, data_dir);
  member.warning = warning_about_data(standing_in(data_dir, context, member.identity), member.identity, data_dir);
  const auto applied = read_applied_state(context.disk, data_dir, member.identity.cluster_id);
  TRY(read_state(in_directory(data_dir), context, process, member));
  if (applied && member.last_index < applied->index) {
    return fail(Code::Corrupt, fmt::format("the log in {} ends before the applied entry {}: use another member",
                                           data_dir, applied->index));
  }
  // A joiner that has received no entry yet has no list of members.
  const bool is_alone = member.configuration.is_voter(member.identity.member) && !has_other_voters(member);
  return StateCopy{std::move(member.store), member.identity.cluster_id, !is_alone, member.unconfirmed, member.warning};
}

Result<Identity> create_cluster_from_survivor(const std::string& data_dir, const DiskContext& context,
                                              Survivor survivor, int64_t revision_bump,
                                              const store::RestorePlan& plan) {
  const raft::Member* const self = survivor.configuration.find(survivor.identity.member);
  if (self == nullptr) {
    return fail(Code::Refused, fmt::format("member {} is not in the newest list of members that it has: it was "
                                           "removed, or never caught up. Recover another member, or restore a backup",
                                           survivor.identity.member));
  }
  Identity identity = survivor.identity;
  identity.cluster_id = Rng(context.seed).fork("cluster").next();
  identity.initial_configuration.clear();
  identity.known_members.clear();
  identity.copy_mark = 0;  // the original belongs to another cluster from now on
  identity.successor.reset();
  identity.broken.clear();
  const founding::Lineage former = complete_lineage(identity.lineage, !survivor.store->restore().skipped.spans.empty());
  identity.lineage = lineage_after_recovery(former, survivor.identity.cluster_id, context.now);
  TRY(survivor.store->begin_cluster(identity.cluster_id, revision_bump, plan));
  raft::Configuration configuration = single_member(survivor.configuration, *self, survivor.store->largest_stamp());
  // The snapshot gets the index after the last entry. A start prefers a snapshot that is newer than the log, and clears
  // the log.
  const raft::SnapshotMeta meta{.index = survivor.last_index + 1,
                                .term = std::max(survivor.hard_state.term, survivor.last_term),
                                .configuration = std::move(configuration)};
  survivor.store->advance(meta.index.value);
  auto files = TRY(wal::SnapshotFiles::open(context.disk, snapshot_directory(in_directory(data_dir)),
                                            Logger(context.log, "snapshot")));
  auto writer = TRY(files->write(meta));
  TRY(append_state(*writer, *survivor.store));

  TRY(begin_change(context.disk, data_dir, Change::Recover));
  // The identity is written first. A member of the old cluster with the new configuration would elect itself while the
  // other members run.
  Result<> done = write_identity(context.disk, data_dir, identity);
  if (done) {
    if (const auto finished = writer->finish(); !finished) done = std::unexpected(finished.error());
  }
  if (done) done = end_change(context.disk, data_dir, Change::Recover);
  if (done) return identity;
  const auto newest = files->newest();
  const bool absent = newest && (!*newest || (*newest)->meta.index < meta.index);
  if (absent && write_identity(context.disk, data_dir, survivor.identity) &&
      end_change(context.disk, data_dir, Change::Recover)) {
    return std::unexpected(done.error());
  }
  return fail(done.error().code,
              fmt::format("{}; {} is partly changed and cannot be used: repeat the command after the error is fixed",
                          done.error().message, data_dir));
}

}  // namespace witan::node
