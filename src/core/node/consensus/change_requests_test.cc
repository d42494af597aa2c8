#include "core/node/consensus/change_requests.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

struct RequestBench {
  explicit RequestBench(size_t voters) : member(voters) {}

  void change(MemberChange change) {
    requests.change(std::move(change), [this](Result<ChangeResult> outcome) { result = std::move(outcome); });
    member.loop.run();
  }
  // The number of members after a successful change.
  std::optional<size_t> members() const {
    return result && *result && **result ? std::optional((**result)->members.size()) : std::nullopt;
  }

  testing::TestRaft member;
  MembershipServer membership{{}, member.driver, member};
  ChangeRequests requests{member.driver, member, membership};
  std::optional<Result<ChangeResult>> result;
};

TEST(ChangeRequests, ChangeIsCompleteWhenItIsApplied) {  // core M5
  RequestBench bench(1);
  bench.member.lead();
  bench.change(AddMember{.peer_urls = {"http://10.0.0.2:2380"}, .learner = true});
  EXPECT_FALSE(bench.result.has_value());
  bench.requests.applied(bench.member.driver.raft().last_index());
  EXPECT_EQ(bench.members(), 2U);
}

TEST(ChangeRequests, ChangeThatIsNotAppliedTimesOut) {
  RequestBench bench(1);
  bench.member.lead();
  bench.change(AddMember{.peer_urls = {"http://10.0.0.2:2380"}, .learner = true});
  bench.member.loop.run_for(bench.member.driver.options().election * 10);
  ASSERT_TRUE(bench.result && !bench.result->has_value());
  EXPECT_EQ(bench.result->error().code, Code::Timeout);
}

// The second voter does not run yet, so the change cannot be committed (core M5a).
TEST(ChangeRequests, SecondVoterIsCertainWhenTheFirstHasWrittenTheChange) {
  RequestBench bench(1);
  bench.member.lead();
  bench.member.slow_disk = true;
  bench.change(AddMember{.peer_urls = {"http://10.0.0.2:2380"}});
  bench.requests.check();
  EXPECT_FALSE(bench.result.has_value());
  bench.member.finish_writes();
  bench.requests.check();
  EXPECT_EQ(bench.members(), 2U);
  EXPECT_LT(bench.member.driver.raft().commit_index(), bench.member.driver.raft().last_index());
}

TEST(ChangeRequests, RemovalIsFoundInTheLogIfTheAnswerOfTheLeaderIsLost) {
  RequestBench bench(3);
  const MemberId leader = bench.member.id(1);
  const MemberId removed = bench.member.id(2);
  bench.member.follow(leader, 1);
  bench.change(RemoveMember{removed});
  ASSERT_EQ(bench.member.calls.size(), 1U);
  EXPECT_EQ(bench.member.calls[0].kind, CallKind::ChangeMembers);
  bench.member.reply(0, fail(Code::Unknown, "the connection broke"));
  EXPECT_FALSE(bench.result.has_value());
  raft::Configuration smaller = bench.member.members;
  std::erase_if(smaller.members, [&](const raft::Member& m) { return m.id == removed; });
  smaller.removed = {removed};
  const raft::Entry entry{.term = raft::Term(1),
                          .index = raft::Index(1),
                          .kind = raft::EntryKind::Membership,
                          .data = Blob(raft::encode(smaller))};
  bench.member.receive(leader,
                       raft::AppendRequest{.term = raft::Term(1), .commit = raft::Index(1), .entries = {entry}});
  bench.requests.check();
  EXPECT_EQ(bench.members(), 2U);
}

TEST(ChangeRequests, AddedMemberIsUnknownIfTheAnswerOfTheLeaderIsLost) {
  RequestBench bench(3);
  bench.member.follow(bench.member.id(1), 1);
  bench.change(AddMember{.peer_urls = {"http://10.0.0.4:2380"}});
  bench.member.reply(0, fail(Code::Unknown, "the connection broke"));
  ASSERT_TRUE(bench.result && !bench.result->has_value());
  EXPECT_EQ(bench.result->error().code, Code::Unknown);
}

TEST(ChangeRequests, OutcomeIsKnownIfTheEntryIsCompactedBeforeTheLeaderAnswers) {  // core M5
  for (const uint64_t term_of_change : {2U, 1U}) {
    RequestBench bench(3);
    const MemberId leader = bench.member.id(1);
    const raft::Term term(2);
    const raft::Index last(2);
    bench.member.follow(leader, term_of_change);
    bench.change(UpdateMember{.id = leader, .peer_urls = {"http://10.0.0.9:2380"}});
    const raft::Entry change{.term = term,
                             .index = raft::Index(1),
                             .kind = raft::EntryKind::Membership,
                             .data = Blob(raft::encode(bench.member.members))};
    const raft::Entry next{.term = term, .index = last, .data = Blob("")};
    bench.member.receive(leader, raft::AppendRequest{.term = term, .commit = last, .entries = {change, next}});
    bench.member.loop.run();
    bench.requests.applied(last);
    bench.member.driver.feed(raft::Compact{last});
    ASSERT_FALSE(bench.member.driver.raft().term_at(change.index).has_value());
    bench.member.reply(0, encode_change_answer(ChangeBegun{change.index, raft::Term(term_of_change), leader}));
    ASSERT_TRUE(bench.result.has_value());
    ASSERT_EQ(bench.result->has_value(), term_of_change == term.value);
    if (bench.result->has_value()) continue;
    EXPECT_EQ(bench.result->error().code, Code::NotLeader) << "the entry is that of another leader";
  }
}

TEST(ChangeRequests, RemovalIsFoundInASnapshotWithoutTerms) {
  RequestBench bench(3);
  const MemberId leader = bench.member.id(1);
  const MemberId removed = bench.member.id(2);
  bench.member.follow(leader, 1);
  bench.change(RemoveMember{removed});
  bench.member.reply(0, encode_change_answer(ChangeBegun{raft::Index(5), raft::Term(1), removed}));
  raft::SnapshotMeta snapshot{.index = raft::Index(9), .term = raft::Term(1), .configuration = bench.member.members};
  snapshot.configuration.members.pop_back();
  snapshot.configuration.removed = {removed};
  bench.member.driver.feed(raft::SnapshotReceived{leader, raft::Term(1), snapshot});
  bench.requests.applied(snapshot.index);
  EXPECT_EQ(bench.members(), 2U);
}

}  // namespace
}  // namespace witan::node
