#include "core/node/consensus/proposal_sender.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

using Outcomes = std::vector<std::string>;

struct SenderBench {
  explicit SenderBench(size_t voters) : member(voters) {
    member.status_changed = [this](const raft::Status& before, const raft::Status& now) {
      if (before.leader != now.leader || before.term != now.term) ++epoch;
      sender.on_raft_status(before, now);
    };
  }
  void propose(uint64_t request, uint64_t order_epoch = 0) {
    std::vector<Proposal> proposals;
    proposals.push_back(testing::proposal_of(request, "k", order_epoch));
    sender.propose(std::move(proposals));
  }
  Outcomes run() {
    member.loop.run();
    return outcomes.take();
  }

  testing::TestRaft member;
  testing::TestOutcomes outcomes{member.loop};
  ClusterClock clock{member.id(0), WallTime{}, member.loop.now(), Logger()};
  LeaderStats stats;
  ProposalAppender appender{member.driver, clock, stats};
  ProposalSender sender{member.driver, member, appender, outcomes.remote};
  uint64_t epoch = 1;  // as the state machine counts the epochs
};

TEST(ProposalSender, LeaderAppendsTheProposalsOfATurnTogether) {
  SenderBench bench(1);
  bench.member.lead();
  bench.propose(1);
  bench.propose(2);
  EXPECT_EQ(bench.run(), Outcomes{"appended 1 2 in term 1"});
}

TEST(ProposalSender, FollowerForwardsTheProposalsOfATurnTogether) {
  SenderBench bench(3);
  bench.member.follow(bench.member.id(1), 1);
  bench.propose(1);
  bench.propose(2);
  EXPECT_EQ(bench.run(), Outcomes{});
  ASSERT_EQ(bench.member.calls.size(), 1U);
  EXPECT_EQ(bench.member.calls[0].to, bench.member.id(1));
  const auto forwarded = decode_forward(bench.member.calls[0].payload.view());
  ASSERT_TRUE(forwarded.has_value());
  EXPECT_EQ(forwarded->term, raft::Term(1));
  EXPECT_EQ(forwarded->commands.size(), 2U);
  bench.member.reply(0, encode_accepted({.first = raft::Index(5), .last = raft::Index(6), .term = raft::Term(1)}));
  EXPECT_EQ(bench.run(), Outcomes{"appended 1 2 in term 1"});
}

TEST(ProposalSender, ProposalWithoutALeaderIsRefused) {
  SenderBench bench(3);
  bench.propose(1);
  EXPECT_EQ(bench.run(), Outcomes{"refused 1 proposals: there is no leader now"});
}

TEST(ProposalSender, LostAnswerIsFollowedByAQuestionForTheEndOfTheLog) {  // core P2a
  SenderBench bench(3);
  bench.member.follow(bench.member.id(1), 1);
  bench.propose(1);
  bench.run();
  bench.member.reply(0, fail(Code::Unknown, "the connection broke"));
  EXPECT_EQ(bench.run(), Outcomes{"unanswered 1 proposals in term 1"});
  ASSERT_EQ(bench.member.calls.size(), 2U);
  EXPECT_EQ(bench.member.calls[1].kind, CallKind::LogEnd);
}

TEST(ProposalSender, OrderedCommandDoesNotOvertakeARefusedOne) {  // core L5d
  SenderBench bench(3);
  bench.member.follow(bench.member.id(1), 1);
  bench.propose(1, bench.epoch);
  bench.run();
  ASSERT_EQ(bench.member.calls.size(), 1U);
  bench.member.reply(0, fail(Code::NotLeader, "not connected"));
  EXPECT_EQ(bench.run(), Outcomes{"refused 1 proposals: not connected"});
  bench.propose(2, bench.epoch);
  EXPECT_EQ(bench.run(), Outcomes{"out of order 2"});
  bench.propose(3, bench.epoch + 1);
  EXPECT_EQ(bench.run(), Outcomes{});
  EXPECT_EQ(bench.member.calls.size(), 2U) << "a command of the new epoch is sent";
}

}  // namespace
}  // namespace witan::node
