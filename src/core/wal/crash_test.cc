// Simulates a power failure at every operation of a small log, and opens every state that the failure may leave
// (docs/internals/formats/wal.md, crash table).
#include <functional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/wal/log.h"
#include "core/wal/snapshot_files.h"
#include "core/wal/testing/model_log.h"
#include "foundation/base/rng.h"
#include "foundation/env/testing/memory_disk.h"

namespace witan::wal {
namespace {

using env::testing::MemoryDisk;
using raft::Entry;
using raft::HardState;
using raft::Index;
using raft::Term;

constexpr LogOptions kSmallSegments{.segment_bytes = 4096, .seed = 11};

// One call to the log, and the contents that the log should have after it.
struct Step {
  std::function<Result<>(Log&)> act;
  ModelLog after;
  Index snapshot;  // the newest snapshot after this step; durable before the step
};

class Workload {
 public:
  void append(uint64_t term, uint64_t from, uint64_t to, size_t size) {
    std::vector<Entry> list;
    for (uint64_t i = from; i <= to; ++i) {
      list.push_back(make_entry(term, i, std::string(size, static_cast<char>('a' + (i * 7 + term) % 26))));
    }
    const HardState hard_state{Term(term), MemberId(term % 3), Index(from - 1)};
    std::optional<Index> cut;
    if (Index(from) <= model_.last()) cut = Index(from);
    Batch batch{.hard_state = hard_state, .cut_from = cut, .entries = list};
    model_.apply(batch);
    add([=](Log& log) { return log.append({.hard_state = hard_state, .cut_from = cut, .entries = list}); });
  }
  void restart(uint64_t after) {
    snapshot_ = Index(after);
    model_.apply({.restart_after = snapshot_});
    add([after](Log& log) { return log.append({.restart_after = Index(after)}); });
  }
  void compact(uint64_t index) {
    snapshot_ = Index(index);
    if (snapshot_ > model_.last()) model_.compact(snapshot_);
    add([index](Log& log) { return log.compact(Index(index)); });
  }
  const std::vector<Step>& steps() const { return steps_; }

 private:
  void add(std::function<Result<>(Log&)> act) { steps_.push_back({std::move(act), model_, snapshot_}); }

  std::vector<Step> steps_;
  ModelLog model_;
  Index snapshot_;
};

bool has_state(const Log::Opened& opened, const ModelLog& model, Index snapshot) {
  ModelLog expected = model;
  if (expected.last() < snapshot) expected.compact(snapshot);
  // The entry at the snapshot's index is there unless its segment was deleted.
  if (opened.log->first_index() > snapshot + 1) return false;
  const Index from = std::max(snapshot, opened.log->first_index());
  return opened.hard_state == expected.hard_state && opened.entries == expected.since(from) &&
         opened.log->last_index() == expected.last();
}

// Opens the disk that a failure in step `step` has left (-1: a failure while the log was created). Checks that the log
// has the state before or after that step, and that entries can be appended to it.
void check_recovery(MemoryDisk& disk, const Workload& workload, int step) {
  const ModelLog before = step <= 0 ? ModelLog() : workload.steps()[step - 1].after;
  const ModelLog after = step < 0 ? ModelLog() : workload.steps()[step].after;
  LogOptions options = kSmallSegments;
  options.snapshot_index = step < 0 ? Index(0) : workload.steps()[step].snapshot;
  {
    auto opened = Log::open(disk, "wal", options, {});
    ASSERT_TRUE(opened) << opened.error().message;
    const bool is_after = has_state(*opened, after, options.snapshot_index);
    ASSERT_TRUE(is_after || has_state(*opened, before, options.snapshot_index)) << "neither before nor after the step";
    // A second failure right after opening must not change anything, because what open() returns is durable.
    MemoryDisk again = disk.copy();
    Rng rng(1);
    disk.after_power_failure(rng, [&](MemoryDisk& survivor) {
      auto reopened = Log::open(survivor, "wal", options, {});
      ASSERT_TRUE(reopened) << reopened.error().message;
      ASSERT_TRUE(has_state(*reopened, is_after ? after : before, options.snapshot_index));
    });
    // Entries can be appended after a torn batch.
    const uint64_t next = opened->log->last_index().value + 1;
    const std::vector<Entry> more{make_entry(99, next, "more"), make_entry(99, next + 1, std::string(900, 'm'))};
    ASSERT_TRUE(opened->log->append({.entries = more}));
    std::vector<Entry> expected = opened->entries;
    expected.insert(expected.end(), more.begin(), more.end());
    opened->log.reset();
    auto reopened = Log::open(disk, "wal", options, {});
    ASSERT_TRUE(reopened) << reopened.error().message;
    ASSERT_EQ(reopened->entries, expected);
  }
}

// Runs the workload on a new disk that loses power at operation `end`. Returns the step that failed, nullopt if all
// steps succeeded.
std::optional<int> run_until_failure(const Workload& workload, MemoryDisk& disk, uint64_t end) {
  disk.fail_at(end, true, "power failure");
  auto opened = Log::open(disk, "wal", kSmallSegments, {});
  if (!opened) return -1;
  for (size_t i = 0; i < workload.steps().size(); ++i) {
    if (!workload.steps()[i].act(*opened->log)) return static_cast<int>(i);
  }
  return std::nullopt;
}

uint64_t check_all_failures(const Workload& workload) {
  uint64_t survivors = 0;
  Rng rng(5);
  for (uint64_t end = 0;; ++end) {
    MemoryDisk disk;
    const auto step = run_until_failure(workload, disk, end);
    if (!step) return survivors;
    disk.after_power_failure(rng, [&](MemoryDisk& survivor) {
      if (testing::Test::HasFatalFailure()) return;
      SCOPED_TRACE("operation " + std::to_string(end) + ", step " + std::to_string(*step));
      ++survivors;
      check_recovery(survivor, workload, *step);
    });
    if (testing::Test::HasFatalFailure()) return survivors;
  }
}

TEST(LogCrash, SmallBatchesAreRecovered) {
  Workload workload;
  workload.append(1, 1, 1, 10);
  workload.append(1, 2, 4, 20);
  workload.append(2, 5, 5, 0);
  workload.append(2, 6, 6, 150);
  EXPECT_GT(check_all_failures(workload), 500u);
}

TEST(LogCrash, CutsAreRecovered) {
  Workload workload;
  workload.append(1, 1, 5, 10);
  workload.append(2, 3, 4, 30);
  workload.append(3, 3, 6, 5);
  workload.append(4, 1, 1, 12);
  EXPECT_GT(check_all_failures(workload), 400u);
}

TEST(LogCrash, NewSegmentsAreRecovered) {
  Workload workload;
  for (uint64_t i = 1; i <= 9; ++i) workload.append(1, i, i, 1300);
  workload.append(2, 10, 10, 9000);  // a segment of its own size
  workload.append(2, 11, 11, 10);
  EXPECT_GT(check_all_failures(workload), 1500u);
}

TEST(LogCrash, CompactionAndRecycledSegmentsAreRecovered) {
  Workload workload;
  for (uint64_t i = 1; i <= 9; ++i) workload.append(1, i, i, 1300);
  workload.compact(6);
  for (uint64_t i = 10; i <= 16; ++i) workload.append(2, i, i, 1300);
  workload.compact(16);
  workload.append(3, 17, 17, 1300);
  workload.append(3, 18, 18, 700);
  EXPECT_GT(check_all_failures(workload), 1500u);
}

TEST(LogCrash, RestartsAfterSnapshotsAreRecovered) {
  Workload workload;
  for (uint64_t i = 1; i <= 4; ++i) workload.append(1, i, i, 1300);
  workload.restart(50);
  workload.append(2, 51, 52, 100);
  workload.compact(50);
  workload.compact(80);
  workload.append(3, 81, 81, 1300);
  workload.append(3, 82, 82, 1300);
  workload.restart(81);
  workload.append(4, 82, 82, 20);
  EXPECT_GT(check_all_failures(workload), 800u);
}

TEST(LogCrash, OpenSyncsWhatAKilledProcessWrote) {
  MemoryDisk disk;
  const std::vector<Entry> entry{make_entry(1, 1, "first")};
  {
    auto opened = Log::open(disk, "wal", kSmallSegments, {});
    disk.fail_at(disk.operations() + 1, true, "killed");  // written, not synced
    ASSERT_FALSE(opened->log->append({.entries = entry}));
  }
  disk.heal();  // the kernel still has the pages
  ASSERT_EQ(Log::open(disk, "wal", kSmallSegments, {})->entries, entry);
  Rng rng(1);
  disk.after_power_failure(
      rng, [&](MemoryDisk& survivor) { EXPECT_EQ(Log::open(survivor, "wal", kSmallSegments, {})->entries, entry); });
}

// ---- Snapshot files

raft::SnapshotMeta meta_at(uint64_t index) {
  raft::SnapshotMeta out{.index = Index(index), .term = Term(3), .configuration = {}};
  out.configuration.members.push_back({.id = MemberId(1), .incoming = raft::Suffrage::Voter, .info = Blob("n1")});
  return out;
}

Result<> write_snapshot(MemoryDisk& disk, uint64_t index, std::string_view state) {
  auto files = TRY(SnapshotFiles::open(disk, "snap", {}));
  auto writer = TRY(files->write(meta_at(index)));
  TRY(writer->append(state));
  TRY(writer->finish());
  return files->remove_before(Index(index));
}

std::string state_of(MemoryDisk& disk, Index index) {
  auto files = SnapshotFiles::open(disk, "snap", {});
  auto reader = (*files)->read(index);
  EXPECT_TRUE(reader) << reader.error().message;
  std::string out;
  for (;;) {
    const auto piece = (*reader)->next();
    EXPECT_TRUE(piece) << piece.error().message;
    if (!piece || piece->empty()) return out;
    out += *piece;
  }
}

TEST(SnapshotCrash, OldOrNewSnapshotIsAlwaysComplete) {
  const std::string old_state = "the old state";
  const std::string new_state = "the new state, which is longer";
  Rng rng(6);
  uint64_t survivors = 0;
  for (uint64_t end = 0;; ++end) {
    MemoryDisk disk;
    ASSERT_TRUE(write_snapshot(disk, 10, old_state));
    const uint64_t done = disk.operations();
    disk.fail_at(done + end, true, "power failure");
    const bool finished = write_snapshot(disk, 20, new_state).has_value();
    disk.after_power_failure(rng, [&](MemoryDisk& survivor) {
      ++survivors;
      auto files = SnapshotFiles::open(survivor, "snap", {});
      ASSERT_TRUE(files) << files.error().message;
      const auto newest = (*files)->newest();
      ASSERT_TRUE(newest) << newest.error().message;
      ASSERT_TRUE(newest->has_value());
      const Index index = (*newest)->meta.index;
      ASSERT_TRUE(index == Index(20) || (!finished && index == Index(10)));
      ASSERT_EQ(state_of(survivor, index), index == Index(20) ? new_state : old_state);
      for (const std::string& path : survivor.paths()) EXPECT_FALSE(path.ends_with(".tmp")) << path;
    });
    if (finished) break;
  }
  EXPECT_GT(survivors, 100u);
}

}  // namespace
}  // namespace witan::wal
