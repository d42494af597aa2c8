#include "core/node/state/state_rebuild.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace witan::node {
namespace {

// Answers all requests at once, except when_durable(), which waits for the test.
struct StateRebuildTest : ::testing::Test {
  // Entries 1 to `last`, each of which puts a key.
  void write_log(uint64_t last) {
    for (uint64_t i = 1; i <= last; ++i) {
      const std::string key = fmt::format("key{}", i);
      Blob command = store::encode(store::Command{.header = {}, .body = store::Put{.key = key, .value = "value"}});
      log.push_back({.term = raft::Term(1), .index = raft::Index(i), .data = std::move(command)});
    }
  }
  // Makes a snapshot of the entries up to `index`.
  void write_snapshot(uint64_t index) {
    snapshot.emplace();
    snapshot->store = std::make_unique<store::Store>();
    for (uint64_t i = 0; i < index; ++i) {
      snapshot->store->apply(log[i].index.value, store::decode(log[i].data.view()).value(), false);
    }
  }
  void start(uint64_t target) {
    rebuild.start(raft::Index(target), store::Store().first_level(),
                  [this](Result<std::unique_ptr<store::Store>> store) { built = std::move(store); });
  }

  std::vector<raft::Entry> log;
  std::optional<LoadedSnapshot> snapshot;
  Task durable;
  size_t reads = 0;
  std::optional<Result<std::unique_ptr<store::Store>>> built;
  StateRebuild rebuild{
      StateRebuild::Sources{.when_durable = [this](raft::Index /*index*/, Task done) { durable = std::move(done); },
                            .load_snapshot =
                                [this](Function<void(Result<std::optional<LoadedSnapshot>>)> done) {
                                  done(std::exchange(snapshot, std::nullopt));
                                },
                            .read_log =
                                [this](raft::Index from, raft::Index to, size_t /*max_bytes*/,
                                       Function<void(std::vector<raft::Entry>)> done) {
                                  ++reads;
                                  std::vector<raft::Entry> some;  // two entries at once
                                  for (const raft::Entry& entry : log) {
                                    if (entry.index >= from && entry.index <= to && some.size() < 2)
                                      some.push_back(entry);
                                  }
                                  done(std::move(some));
                                }}};
};

TEST_F(StateRebuildTest, StateIsBuiltFromTheSnapshotAndTheLogUpToTheTarget) {  // core S7
  write_log(10);
  write_snapshot(3);
  start(8);
  EXPECT_FALSE(built) << "the log is not durable yet";
  EXPECT_TRUE(rebuild.running());
  durable();
  ASSERT_TRUE(built && *built);
  EXPECT_EQ((**built)->applied_index(), 8u);
  EXPECT_EQ((**built)->usage().keys, 8u);
  EXPECT_EQ(reads, 3u);
  EXPECT_FALSE(rebuild.running());
}

TEST_F(StateRebuildTest, MissingEntryIsAnError) {
  write_log(4);
  log.erase(log.begin());
  start(4);
  durable();
  ASSERT_TRUE(built);
  ASSERT_FALSE(*built);
  EXPECT_EQ(built->error().code, Code::Corrupt);
  EXPECT_TRUE(rebuild.running()) << "no entries may be applied to the wrong state";
}

TEST_F(StateRebuildTest, CancelledRebuildReportsNothing) {
  write_log(4);
  start(4);
  rebuild.cancel();
  durable();
  EXPECT_FALSE(built);
  EXPECT_FALSE(rebuild.running());
}

}  // namespace
}  // namespace witan::node
