#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "foundation/base/coding.h"
#include "foundation/base/crc32c.h"
#include "foundation/env/testing/memory_disk.h"
#include "program/archive/archiver.h"
#include "program/archive/full_backup.h"
#include "program/archive/replay.h"
#include "program/archive/retention.h"
#include "program/archive/testing/test_cluster.h"

namespace witan::archive {

namespace {

using ::testing::HasSubstr;
using enum Target::Kind;

struct ArchiveWorld {
  ArchiveWorld() { restart(); }

  void restart() {
    archiver = std::make_unique<Archiver>(
        folder, cluster,
        Archiver::Options{
            .full_every = seconds(100), .seed = ++starts, .report = [](std::string_view, const std::string&) {}});
  }
  void put(int count = 1) {
    for (int i = 0; i < count; ++i)
      cluster.write(store::Put{.key = fmt::format("/k/{}", i), .value = fmt::format("secret {}", cluster.now.ms)});
  }
  Result<> step() {
    TRY(archiver->follow());
    if (archiver->wants_full()) archiver->on_full(take_full(folder, cluster, archiver->history()));
    return archiver->follow();
  }
  void run(int steps, int puts = 5) {
    for (int i = 0; i < steps; ++i) {
      put(puts);
      ASSERT_TRUE(step());
    }
  }
  Files files() const { return list_histories(folder).value()[cluster.backups().history]; }
  Files files(FileName::Kind kind) const {
    Files out = files();
    std::erase_if(out, [kind](const FileName& file) { return file.kind != kind; });
    return out;
  }
  std::string& bytes(const FileName& file) { return disk.bytes(folder.path_of(file.text())); }
  Replayer replayer() const {
    return {folder, files(), [](std::string_view, uint64_t, uint64_t) {}};
  }
  std::string refusal(Target target) const {
    const auto store = replayer().restore(target);
    return store ? "" : store.error().message;
  }
  void expect_state(Target target, uint64_t index) const {
    const auto store = replayer().restore(target);
    ASSERT_TRUE(store) << store.error().message;
    EXPECT_TRUE((*store)->digest() == cluster.log[index - 1].digest) << "entry " << index;
  }

  env::testing::MemoryDisk disk;
  Folder folder{disk, "a"};
  TestCluster cluster;
  uint64_t starts = 0;
  std::unique_ptr<Archiver> archiver;
};

class Archive : public ::testing::Test, public ArchiveWorld {};

TEST_F(Archive, EachRevisionAndTimeIsRestored) {
  run(6);
  for (uint64_t index = windows_of(files()).at(0).first.index + 1; index < archiver->end().index; ++index) {
    const TestCluster::Entry& entry = cluster.log[index - 1];
    expect_state({Time, entry.stamp.ms}, index);
    expect_state({Time, entry.stamp.ms + 999}, index);
    if (entry.revision > cluster.log[index - 2].revision) expect_state({Revision, entry.revision}, index);
  }
  EXPECT_GT(cluster.backups().covered.ms, 0);
}

TEST_F(Archive, ATargetInAGapIsRefusedWithItsNeighbours) {
  run(2);
  put(5);
  cluster.cut = cluster.log.size();
  run(2);
  EXPECT_EQ(files(FileName::Kind::Gap).size(), 1U);
  EXPECT_THAT(refusal({Revision, 14}), ::testing::ContainsRegex("revision 11 .* and revision 21 "));
  Replayer checker = replayer();
  ASSERT_TRUE(checker.verify());
  EXPECT_TRUE(checker.damage().empty());
}

TEST_F(Archive, EachChangedOrMissingByteIsFound) {
  run(3);
  const FileName last = files().back();
  const std::string whole = bytes(last);
  for (size_t i = 0; i < whole.size(); ++i) {
    bytes(last) = whole;
    bytes(last)[i] ^= 1;
    EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("is damaged"));
    bytes(last) = whole.substr(0, i);
    EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("nearest targets for --to: revision 11 "));
  }
  bytes(last) = bytes(files(FileName::Kind::Entries).front());
  EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("another name"));
}

TEST_F(Archive, EntriesThatGiveAnotherStateAreRefused) {
  run(1);
  put();
  cluster.log.back().digest.low ^= 1;
  ASSERT_TRUE(archiver->follow());
  EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("do not give the state"));
}

TEST_F(Archive, AFileOfANewerFormatIsNotCalledDamaged) {
  run(1);
  std::string& file = bytes(files(FileName::Kind::Full).at(0));
  constexpr size_t kFormatAt = 8;
  constexpr size_t kChecksumAt = 44;
  ++file[kFormatAt];
  std::string checksum;
  put_fixed32(checksum, crc32c(std::string_view(file).substr(0, kChecksumAt)));
  file.replace(kChecksumAt, checksum.size(), checksum);
  EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("upgrade this program"));
}

TEST_F(Archive, EntriesOfAClusterThatIsReplacedDuringTheCopyAreNotKept) {
  run(2);
  const Files before = files();
  put(10);
  int calls = 0;
  cluster.before_call = [&] {
    if (++calls == 3) cluster.set_back(cluster.log.size() - 5);  // after the position and the first page
    return Result<>();
  };
  EXPECT_THAT(archiver->follow().error().message, HasSubstr("was replaced"));
  EXPECT_EQ(files(), before);
}

TEST_F(Archive, VerificationNamesAMissingFile) {
  run(4);
  ASSERT_TRUE(disk.remove(folder.path_of(files(FileName::Kind::Entries).at(1).text())));
  Replayer checker = replayer();
  ASSERT_TRUE(checker.verify());
  EXPECT_THAT(checker.damage(), ::testing::ElementsAre(HasSubstr("are missing")));
}

TEST_F(Archive, ARestartBuildsOnNoDamagedFile) {
  for (const FileName::Kind kind : {FileName::Kind::Entries, FileName::Kind::Full}) {
    run(2);
    bytes(files(kind).back()).pop_back();
    run(1);
    restart();
    run(1);
    expect_state(Target::newest(files()), archiver->end().index);
  }
}

TEST_F(Archive, EncryptedFilesNeedTheirKeys) {
  folder.keys = {"old"};
  run(2);
  folder.keys = {"old", "new"};
  run(1);
  for (const FileName& file : files()) EXPECT_FALSE(bytes(file).contains("secret"));
  const Target newest = Target::newest(files());
  EXPECT_EQ(refusal(newest), "");
  folder.keys = {"old"};
  EXPECT_THAT(refusal(newest), HasSubstr("another key"));
  folder.keys = {};
  EXPECT_THAT(refusal(newest), HasSubstr("--key-file"));
  EXPECT_FALSE(archiver->check_keys());
  run(1);  // a forger without the key
  folder.keys = {"old", "new"};
  EXPECT_THAT(refusal(Target::newest(files())), HasSubstr("not encrypted"));
}

TEST_F(Archive, RetentionKeepsTheFilesBeforeADamagedFullBackup) {
  run(5, 30);
  const FileName newest = files(FileName::Kind::Full).at(1);
  run(1);
  EXPECT_EQ(delete_before(folder, newest.history, {newest.end.stamp.ms - 1}).value(), 0U);
  bytes(newest)[100] ^= 1;
  EXPECT_FALSE(delete_before(folder, newest.history, cluster.now));
  expect_state(Target::newest(files()), archiver->end().index);
  bytes(newest)[100] ^= 1;
  EXPECT_GT(delete_before(folder, newest.history, cluster.now).value(), 0U);
  EXPECT_EQ(windows_of(files()).at(0).first, newest.end);
  expect_state(Target::newest(files()), archiver->end().index);
}

TEST_F(Archive, LostFilesStopTheReportsUntilANewFullBackup) {
  for (const std::string_view loss : {"entries", "full", "cut"}) {
    run(3, 1);
    const FileName file = files(loss == "entries" ? FileName::Kind::Entries : FileName::Kind::Full).back();
    bytes(file).clear();
    ASSERT_TRUE(loss == "cut" || disk.remove(folder.path_of(file.text())));
    const WallTime covered = cluster.backups().covered;
    put(30);
    ASSERT_TRUE(archiver->follow());
    EXPECT_EQ(cluster.backups().covered.ms, covered.ms) << loss;
    run(1);
    EXPECT_GT(cluster.backups().covered.ms, covered.ms);
    expect_state(Target::newest(files()), archiver->end().index);
  }
}

TEST_F(Archive, AnAgeThatAClockStepMadeAmbiguousIsRefused) {
  const auto ago = [&](int64_t ms) { return Target{Time, cluster.now.ms - ms, ms}; };
  run(2);
  EXPECT_EQ(refusal(ago(3000)), "");
  cluster.now.ms += 50'000;
  run(1);
  cluster.now.ms -= 50'000;
  run(3);
  EXPECT_THAT(refusal(ago(3000)), HasSubstr("ambiguous"));
  const WallTime disturbed = cluster.now;
  run(3, 20);
  EXPECT_THAT(refusal(ago(cluster.now.ms - disturbed.ms)), HasSubstr("ambiguous"));
  EXPECT_EQ(refusal(ago(3000)), "");
}

TEST(ArchiveRetention, VerificationFindsNoDamageAtAnyStepOfADeletion) {
  for (int moment = 0; moment < 18; ++moment) {
    for (const uint64_t removals : {1, 3, 100}) {
      ArchiveWorld world;
      const auto add_full = [&] {
        world.cluster.now.ms += 100'000;
        world.run(3, 1);
      };
      add_full();
      add_full();
      int steps = 0;
      Replayer checker(world.folder, world.files(), [&](std::string_view, uint64_t, uint64_t) {
        ++steps;
        if (steps != moment + 1) return;
        if (moment % 2 == 0) add_full();
        world.disk.fail_at(world.disk.operations() + removals, true, "the retention has come this far");
        (void)delete_before(world.folder, world.archiver->history(), world.cluster.now);
      });
      ASSERT_TRUE(checker.verify());
      EXPECT_THAT(checker.damage(), ::testing::IsEmpty()) << moment << " " << removals;
    }
  }
}

FileName full_at(int64_t second) {
  return {.end = {.index = static_cast<uint64_t>(second), .revision = 1, .stamp = {second * 1000}}};
}

TEST(ArchiveRetention, BackupsAgeByTheMonotonicClockWhateverTheirStamps) {
  Retention retention(seconds(100));
  const Instant start;
  retention.reset({full_at(10), full_at(900'000)}, start, {50'000});
  retention.add(full_at(900'001), start + seconds(10));
  EXPECT_FALSE(retention.take_due(start + seconds(59), true));
  EXPECT_EQ(retention.take_due(start + seconds(60), false).value().ms, 10'000);
  EXPECT_FALSE(retention.take_due(start + seconds(99), false));
  EXPECT_EQ(retention.take_due(start + seconds(110), false).value().ms, 900'001'000);
}

TEST(ArchiveRetention, DowntimeCountsOnlyOnAFullDisk) {
  Retention retention(seconds(100));
  retention.reset({full_at(10), full_at(20)}, {}, {900'000'000});
  EXPECT_FALSE(retention.take_due({}, false));
  EXPECT_EQ(retention.take_due({}, true).value().ms, 20'000);
}

TEST(ArchiveHistories, AnEmptyOrRewoundClusterLeavesTheOldFilesAlone) {
  for (const auto& [index, puts] : {std::pair(1, 0), std::pair(10, 0), std::pair(10, 30)}) {
    ArchiveWorld world;
    world.run(3);
    const Files old = world.files();
    world.cluster.set_back(index);
    world.put(puts);
    (void)world.step();
    world.run(5, 30);
    ASSERT_NE(world.archiver->history(), old.front().history);
    ASSERT_TRUE(delete_before(world.folder, world.archiver->history(), world.cluster.now));
    EXPECT_EQ(list_histories(world.folder).value()[old.front().history], old);
  }
}

void inject_fault(ArchiveWorld& world, Rng& rng) {
  world.disk.heal();
  if (rng.chance(1, 4)) world.disk.fail_at(world.disk.operations() + rng.below(25), true, "no space left");
  if (rng.chance(1, 6)) world.restart();
  if (rng.chance(1, 12)) world.cluster.cut = world.cluster.log.size();
  if (rng.chance(1, 8))
    (void)delete_before(world.folder, world.cluster.backups().history, {world.cluster.now.ms - 150'000});
}

TEST(ArchiveSimulation, AllListedStatesAreRightAfterRandomFaults) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed);
    ArchiveWorld world;
    world.cluster.before_call = [&] {
      world.put(static_cast<int>(rng.below(2)));
      return rng.chance(1, 30) ? Result<>(Error{Code::Unknown, "lost"}) : Result<>();
    };
    for (int i = 0; i < 50; ++i) {
      inject_fault(world, rng);
      world.put(static_cast<int>(rng.below(6)));
      (void)world.step();
    }
    world.disk.heal();
    world.cluster.before_call = [] { return Result<>(); };
    world.cluster.now.ms += 600'000;
    world.run(2);
    ASSERT_TRUE(world.archiver->is_complete());
    world.expect_state(Target::newest(world.files()), world.archiver->end().index);
    for (const auto& [first, last] : windows_of(world.files())) {
      const uint64_t index = first.index + rng.below(last.index - first.index + 1);
      world.expect_state({Index, static_cast<int64_t>(index)}, index);
    }
    Replayer checker = world.replayer();
    ASSERT_TRUE(checker.verify());
    EXPECT_THAT(checker.damage(), ::testing::IsEmpty());
  }
}

}  // namespace

}  // namespace witan::archive
