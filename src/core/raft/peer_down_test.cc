// Core E1: followers whose leader's process has ended elect another one before an election timeout is over. A follower
// that assumes this wrongly does not disturb the cluster.
#include <gtest/gtest.h>

#include "core/raft/single_node.h"
#include "core/raft/testing/cluster.h"

namespace witan::raft::testing {
namespace {

// Returns a cluster of members 1, 2 and 3 whose leader is 1.
Cluster cluster_with_leader(uint64_t seed) {
  Cluster cluster({}, {1, 2, 3}, {}, seed);
  while (cluster.leader() == 0) cluster.campaign(1);
  cluster.advance(milliseconds(100));
  cluster.settle();
  return cluster;
}

// Crashes the leader and returns the time until there is a new leader. Member 2 detects the crash at once, and member 3
// after `delay`.
Duration time_without_leader(Cluster& cluster, Duration delay) {
  cluster.crash(1, 0);
  const Instant crash = cluster.now();
  cluster.step(2, PeerDown{MemberId(1)});
  bool detected = false;
  while (cluster.leader() == 0) {
    if (!detected && cluster.now() - crash >= delay) cluster.step(3, PeerDown{MemberId(1)});
    detected = cluster.now() - crash >= delay;
    cluster.advance(milliseconds(2));
    cluster.settle();
  }
  EXPECT_TRUE(cluster.checker().violations().empty()) << cluster.checker().violations().front();
  return cluster.now() - crash;
}

TEST(PeerDown, ADeadLeaderIsReplacedBeforeAnElectionTimeoutIsOver) {
  constexpr uint64_t kRounds = 200;
  Duration sum{};
  for (uint64_t seed = 0; seed < kRounds; ++seed) {
    Cluster cluster = cluster_with_leader(seed);
    const Duration span = time_without_leader(cluster, milliseconds(0));
    EXPECT_LT(span, milliseconds(2000)) << "seed " << seed;
    sum += span;
  }
  EXPECT_LT(sum / kRounds, milliseconds(150));
}

// Member 2 asks for votes before member 3 has detected the crash, so 3 refuses. Member 3 cannot be elected, because it
// lacks an entry.
TEST(PeerDown, ARefusedCandidateCampaignsAgainSoon) {
  constexpr uint64_t kRounds = 200;
  Duration sum{};
  for (uint64_t seed = 0; seed < kRounds; ++seed) {
    Cluster cluster = cluster_with_leader(seed);
    cluster.cut(1, 3);
    cluster.propose(1, "only 2 has it");
    cluster.settle();
    sum += time_without_leader(cluster, milliseconds(100));
    EXPECT_EQ(cluster.leader(), 2u);
  }
  EXPECT_LT(sum / kRounds, milliseconds(600));
}

TEST(PeerDown, AFollowerThatAloneLostTheLeaderDoesNotReplaceIt) {
  for (uint64_t seed = 0; seed < 20; ++seed) {
    Cluster cluster = cluster_with_leader(seed);
    const Term term = cluster.raft(1).status().term;
    cluster.cut(1, 3);
    for (int i = 0; i < 500; ++i) {
      if (i % 20 == 0) cluster.step(3, PeerDown{MemberId(1)});
      cluster.advance(milliseconds(10));
      cluster.settle();
    }
    cluster.heal();
    cluster.advance(milliseconds(100));
    cluster.settle();
    for (const uint64_t id : cluster.ids()) {
      EXPECT_EQ(cluster.raft(id).status().leader, MemberId(1));
      EXPECT_EQ(cluster.raft(id).status().term, term);
    }
  }
}

TEST(PeerDown, ALeaderThatReturnsIsFollowedAndNotReplaced) {
  const VoteRequest pre_vote{.term = Term(2), .pre = true, .last_index = Index(9), .last_term = Term(1)};
  SingleNode one;
  one.receive(2, Heartbeat{.term = Term(1), .commit = Index(0), .round = 1});
  one.step(PeerDown{MemberId(3)});
  one.sent.clear();
  one.receive(3, pre_vote);
  one.step(PeerDown{MemberId(2)});
  one.receive(3, pre_vote);
  one.receive(2, Heartbeat{.term = Term(1), .commit = Index(0), .round = 0});
  one.receive(3, pre_vote);
  EXPECT_EQ(one.take_sent_texts(),
            (std::vector<std::string>{"3 pre-vote no term=1", "3 pre-vote yes term=2", "3 pre-vote no term=1"}));
  EXPECT_GE(one.raft.next_deadline() - one.now, milliseconds(1000));
}

}  // namespace
}  // namespace witan::raft::testing
