#include "core/node/state/long_work.h"

#include <optional>

#include <gtest/gtest.h>

#include "core/node/state/client_snapshots.h"
#include "core/node/testing/test_client.h"
#include "core/store/snapshot.h"

namespace witan::node {
namespace {

struct LongWorkTest : ::testing::Test {
  LongWorkTest() { subscribers.add(client.address()); }

  env::testing::TestLoop loop;
  testing::TestClient client{0, loop};
  Subscribers subscribers{loop, 1 << 20};
  LongWork work{loop, subscribers, {}};
};

struct ClientSnapshotsTest : LongWorkTest {
  OpenedSnapshot open() {
    std::optional<OpenedSnapshot> out;
    snapshots.open(*store, 0, [&out](Answer<OpenedSnapshot> opened) { out = *opened; });
    EXPECT_TRUE(loop.run_until([&out] { return out.has_value(); }));
    return out.value_or(OpenedSnapshot{});
  }
  Answer<Blob> read(uint64_t id) {
    std::optional<Answer<Blob>> out;
    snapshots.read(0, id, 64, [&out](Answer<Blob> piece) { out = std::move(piece); });
    EXPECT_TRUE(loop.run_until([&out] { return out.has_value(); }));
    return std::move(*out);
  }
  void put(uint64_t index, std::string_view key) {
    store->apply(index, store::Command{.header = {}, .body = store::Put{.key = key, .value = "value"}}, false);
  }

  std::unique_ptr<store::Store> store = std::make_unique<store::Store>();
  ClientSnapshots snapshots{loop, work, subscribers, Logger()};
};

TEST_F(LongWorkTest, FirstSliceRunsAtOnceAndTheOthersInLaterTurns) {
  int slices = 0;
  std::optional<int> result;
  work.answer<int>(
      0, [&slices] { return ++slices < 3 ? std::nullopt : std::optional(slices); },
      [&result](Answer<int> answer) { result = *answer; });
  EXPECT_EQ(slices, 1);
  EXPECT_EQ(work.size(), 1u);
  loop.run_for({});
  EXPECT_EQ(result, 3);
  EXPECT_EQ(work.size(), 0u);
}

TEST_F(LongWorkTest, WaitingWorkDoesNotRunAtOnce) {
  int slices = 0;
  work.answer<int>(0, [&slices] { return std::optional(++slices); }, [](const Answer<int>&) {}, true);
  EXPECT_EQ(slices, 0);
  loop.run_for({});
  EXPECT_EQ(slices, 1);
}

TEST_F(LongWorkTest, WorkOnAReplacedStoreIsRefused) {
  std::optional<Refusal> refusal;
  work.answer<int>(
      0, [] { return std::optional<int>(); },
      [&refusal](const Answer<int>& answer) { refusal = answer.error().refusal; });
  work.cancel_all();
  loop.run_for({});
  EXPECT_EQ(refusal, Refusal::LeaderChanged);
}

TEST_F(ClientSnapshotsTest, SnapshotShowsTheStateAtItsOpeningAndHasTheAnnouncedSize) {
  for (uint64_t i = 1; i <= 100; ++i) put(i, fmt::format("key{}", i));
  const OpenedSnapshot opened = open();
  put(101, "later");
  store::SnapshotDecoder decoder;
  uint64_t bytes = 0;
  for (;;) {
    const Answer<Blob> piece = read(opened.id);
    ASSERT_TRUE(piece);
    if (piece->size() == 0) break;
    bytes += piece->size();
    ASSERT_TRUE(decoder.feed(piece->view()));
  }
  EXPECT_EQ(bytes, opened.bytes);
  const auto copy = decoder.finish();
  ASSERT_TRUE(copy);
  EXPECT_EQ((*copy)->usage().keys, 100u);
}

TEST_F(ClientSnapshotsTest, ReadFailsAfterTheStoreWasReplaced) {
  const OpenedSnapshot opened = open();
  snapshots.close_all();
  const Answer<Blob> piece = read(opened.id);
  ASSERT_FALSE(piece);
  EXPECT_EQ(piece.error().refusal, Refusal::LeaderChanged);
}

TEST_F(ClientSnapshotsTest, OnlyASnapshotThatIsNotReadExpires) {
  for (uint64_t i = 1; i <= 100; ++i) put(i, fmt::format("key{}", i));
  const OpenedSnapshot slow = open();
  const OpenedSnapshot forgotten = open();
  for (int i = 0; i < 3; ++i) {
    loop.run_for(ClientSnapshots::kLongestPause / 2);
    snapshots.expire(*store);
    EXPECT_TRUE(read(slow.id));
  }
  EXPECT_FALSE(read(forgotten.id));
}

TEST_F(ClientSnapshotsTest, ClosedSnapshotIsDropped) {
  const OpenedSnapshot opened = open();
  EXPECT_EQ(snapshots.size(), 1u);
  snapshots.close(opened.id);
  EXPECT_EQ(snapshots.size(), 0u);
}

}  // namespace
}  // namespace witan::node
