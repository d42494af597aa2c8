#include "core/node/state/read_queue.h"

#include <cstddef>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/env/testing/test_loop.h"

namespace witan::node::read_queue_test {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Records the requests for a read index. ReadQueue makes no other call.
struct RecordingConsensus final : ConsensusPort {
  void read_index(Function<void(Result<raft::Index>)> done) override { rounds.push_back(std::move(done)); }

  void call(MemberId, CallKind, peer::Priority, Blob, Duration, Function<void(Result<Blob>)>) override {}
  void call_leader(CallKind, peer::Priority, Blob, Duration, Function<void(Result<Blob>)>) override {}
  void propose(std::vector<Proposal>) override {}
  void propose_in(raft::Term, Blob, Function<void(raft::ProposeResult)>) override {}
  void propose_all_in(raft::Term, std::vector<Blob>, Function<void(raft::ProposeResult)>) override {}
  void propose_checkpoint(raft::Term, store::LeaseCheckpoint) override {}
  void applied(raft::Index, WallTime) override {}
  void confirm_progress() override {}
  void unless_directory_is_lost(Task) override {}
  void change_members(MemberChange, Function<void(Result<ChangeResult>)>) override {}
  void transfer_leadership(MemberId, Function<void(Result<>)>) override {}
  void leader_stats(Function<void(std::optional<StateStats::Leader>)>) override {}
  void clocks(Function<void(ClockReport)>) override {}
  void common_level(Function<void(CommonLevel)>) override {}
  void set_first_level(uint32_t) override {}
  void when_durable(raft::Index, Task) override {}
  void read_log(raft::Index, raft::Index, size_t, Function<void(std::vector<raft::Entry>)>) override {}
  void compact(raft::Index) override {}

  std::vector<Function<void(Result<raft::Index>)>> rounds;
};

struct ReadQueueTest : ::testing::Test {
  // Shows the queue how long a round takes.
  void start_at(Duration round_trip) {
    queue.connect(remote);
    add_reads(1, round_trip);
    answer(0, raft::Index(0));
    consensus.rounds.clear();
    served.clear();
  }
  // Adds the reads 0, 1, ..., with a pause after each read.
  void add_reads(int count, Duration pause) {
    for (int read = 0; read < count; ++read) {
      queue.confirm([this, read](const Answer<raft::Index>& index) { served.push_back(index ? read : -1); });
      loop.run_for(pause);
    }
  }
  void answer(size_t round, Result<raft::Index> index) {
    consensus.rounds.at(round)(std::move(index));
    loop.run_for(milliseconds(1));
  }

  env::testing::TestLoop loop;
  RecordingConsensus consensus;
  Remote<ConsensusPort> remote{loop, loop, consensus};
  ReadQueue queue{loop, seconds(5), milliseconds(20)};
  std::vector<int> served;
};

TEST_F(ReadQueueTest, NearMemberHasOneRoundAtATime) {
  start_at(milliseconds(1));
  add_reads(100, milliseconds(1));
  EXPECT_EQ(consensus.rounds.size(), 1u);
}

TEST_F(ReadQueueTest, LongRoundsOverlapAndConfirmOnlyEarlierReads) {
  start_at(milliseconds(160));
  add_reads(3, milliseconds(8));
  ASSERT_EQ(consensus.rounds.size(), 3u);
  answer(1, raft::Index(0));
  answer(0, raft::Index(0));
  EXPECT_THAT(served, ElementsAre(0, 1));
  answer(2, raft::Index(0));
  EXPECT_THAT(served, ElementsAre(0, 1, 2));
}

TEST_F(ReadQueueTest, OverlappingRoundsAreSpreadAndBounded) {
  start_at(milliseconds(160));
  add_reads(45, milliseconds(1));
  EXPECT_EQ(consensus.rounds.size(), 5u);
  add_reads(1000, milliseconds(1));
  EXPECT_EQ(consensus.rounds.size(), 16u);
}

TEST_F(ReadQueueTest, ReadsKeepTheirOrderAfterAFailedRoundOrALowerIndex) {
  start_at(milliseconds(160));
  add_reads(3, milliseconds(20));
  answer(0, raft::Index(7));
  answer(1, fail(Code::NotLeader, "no leader"));
  answer(2, raft::Index(0));
  loop.run_for(milliseconds(20));
  answer(3, raft::Index(0));
  EXPECT_THAT(served, IsEmpty());
  queue.applied(raft::Index(7));
  EXPECT_THAT(served, ElementsAre(0, 1, 2));
  EXPECT_TRUE(queue.empty());
}

}  // namespace witan::node::read_queue_test
