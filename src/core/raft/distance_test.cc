// Tests of a leader whose peers are at different distances.
#include "core/raft/distance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/raft/single_node.h"

namespace witan::raft::testing::distance_test {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Member 1 leads, and all logs are equal. Member 2 would be the first choice by its id.
class Distances : public ::testing::Test {
 protected:
  Distances() {
    one_.lead_with(2);
    one_.accept(3);
  }
  // Runs a round of heartbeats, which member 3 answers first.
  void measure(int to_three_ms, int to_two_ms) {
    const uint64_t round = one_.raft.round() + 1;
    while (one_.raft.round() < round) one_.wake();
    const Instant sent = one_.now;
    one_.now = sent + milliseconds(to_three_ms);
    one_.receive(3, HeartbeatReply{.term = Term(1), .round = round});
    one_.now = sent + milliseconds(to_two_ms);
    one_.receive(2, HeartbeatReply{.term = Term(1), .round = round});
    one_.sent.clear();
  }
  void commit_with(uint64_t peer) {
    one_.propose("x");
    one_.sent.clear();
    one_.accept(peer);
  }
  bool is_successor(uint64_t peer) { return one_.take_sent<TimeoutNow>(peer).size() == 1; }

  SingleNode one_;
};

TEST_F(Distances, FarMemberLearnsOfACommitBeforeItHasAcknowledgedTheEntry) {
  measure(10, 150);
  commit_with(3);
  EXPECT_THAT(one_.take_sent_texts(), ElementsAre("2 append term=1 after=1/2 commit=2 []", "3 commit term=1 commit=2"));
  one_.accept(2);
  EXPECT_THAT(one_.take_sent_texts(), IsEmpty());
}

TEST_F(Distances, NearMemberGetsOneNoticeWithoutAReplyEvenAfterALateHeartbeat) {
  measure(0, 1);
  measure(0, 40);
  commit_with(3);
  one_.accept(2);
  EXPECT_THAT(one_.take_sent_texts(), ElementsAre("3 commit term=1 commit=2", "2 commit term=1 commit=2"));
}

TEST_F(Distances, UnreachableFarMemberGetsNoNotices) {
  measure(10, 150);
  one_.step(Unreachable{MemberId(2)});
  commit_with(3);
  EXPECT_THAT(one_.take_sent_texts(), ElementsAre("3 commit term=1 commit=2"));
}

TEST_F(Distances, StoppingLeaderChoosesTheNearestVoter) {
  measure(30, 150);
  one_.step(TransferLeadership{kNoMember});
  EXPECT_TRUE(is_successor(3));
}

TEST_F(Distances, RemovedLeaderChoosesTheNearestVoter) {
  measure(30, 150);
  one_.step(ProposeMembership{.target = members({2, 3}), .only_in = {}});
  one_.accept(3);
  one_.accept(2);
  EXPECT_TRUE(is_successor(3));
}

TEST_F(Distances, StarvedLeaderStillKnowsTheNearestVoter) {
  measure(30, 150);
  for (int round = 0; round < 100; ++round) measure(240, 240);
  EXPECT_GT(one_.raft.progress()[0].distance, one_.raft.progress()[1].distance + milliseconds(20));
  one_.step(StepDown{"slow"});
  EXPECT_TRUE(is_successor(3));
}

TEST_F(Distances, NearVoterThatLagsIsNoSuccessor) {
  measure(30, 150);
  commit_with(2);
  one_.step(TransferLeadership{kNoMember});
  EXPECT_TRUE(is_successor(2));
}

TEST_F(Distances, NearVoterThatHasJustStoppedIsNoSuccessor) {
  measure(30, 150);
  one_.step(Unreachable{MemberId(3)});
  one_.step(TransferLeadership{kNoMember});
  EXPECT_TRUE(is_successor(2));
}

TEST(Distance, IgnoresALostHeartbeatAndFollowsANewRoute) {
  Distance distance;
  Instant now;
  distance.on_heartbeat(1, now);
  now = now + seconds(60);
  distance.on_heartbeat(2, now);
  distance.on_reply(2, now);
  EXPECT_EQ(distance.rank(), Duration::max());
  uint64_t round = 2;
  for (const int ms : {0, 150, 0}) {
    distance.on_heartbeat(++round, now);
    now = now + milliseconds(ms);
    distance.on_reply(round, now);
    EXPECT_EQ(distance.is_far(), ms > 0);
  }
}

}  // namespace witan::raft::testing::distance_test
