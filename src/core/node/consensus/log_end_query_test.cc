#include "core/node/consensus/log_end_query.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

using Lines = std::vector<std::string>;

// A follower of term 1.
struct QueryBench {
  QueryBench() { member.follow(member.id(1), 1); }
  Lines outcomes_after_run() {
    member.loop.run();
    return outcomes.take();
  }

  testing::TestRaft member{3};
  testing::TestOutcomes outcomes{member.loop};
  LogEndQuery query{member.driver, member, outcomes.remote};
};

TEST(LogEndQuery, AnswerCoversOnlyEarlierProposals) {  // core P2a
  QueryBench bench;
  bench.query.unanswered(raft::Term(1));
  ASSERT_EQ(bench.member.calls.size(), 1U);
  EXPECT_EQ(bench.member.calls[0].to, bench.member.id(1));
  EXPECT_EQ(bench.member.calls[0].kind, CallKind::LogEnd);
  bench.query.unanswered(raft::Term(1));
  EXPECT_EQ(bench.member.calls.size(), 1U) << "one call at a time";
  bench.member.reply(0, encode_index(raft::Index(5)));
  EXPECT_EQ(bench.outcomes_after_run(), Lines{});
  ASSERT_EQ(bench.member.calls.size(), 2U);
  bench.member.reply(1, encode_index(raft::Index(7)));
  EXPECT_EQ(bench.outcomes_after_run(), Lines{"log of term 1 ends at 7"});
}

TEST(LogEndQuery, FailedCallIsRepeated) {
  QueryBench bench;
  bench.query.unanswered(raft::Term(1));
  bench.member.reply(0, fail(Code::Unknown, "the connection broke"));
  EXPECT_EQ(bench.member.calls.size(), 1U);
  bench.member.loop.run_for(bench.member.driver.options().heartbeat);
  ASSERT_EQ(bench.member.calls.size(), 2U);
  bench.member.reply(1, encode_index(raft::Index(3)));
  EXPECT_EQ(bench.outcomes_after_run(), Lines{"log of term 1 ends at 3"});
}

// The first entry of the next leader decides about the proposals of earlier terms.
TEST(LogEndQuery, LeaderOfAnotherTermIsNotAsked) {
  QueryBench bench;
  bench.member.follow(bench.member.id(2), 2);
  bench.query.unanswered(raft::Term(1));
  bench.query.ask();
  EXPECT_TRUE(bench.member.calls.empty());
}

}  // namespace
}  // namespace witan::node
