#include "core/node/consensus/membership_server.h"

#include <optional>
#include <utility>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

struct ServerBench {
  explicit ServerBench(size_t voters) : member(voters) {}

  void change(MemberChange change) {
    answer.reset();
    server.change(std::move(change), [this](Result<ChangeAnswer> result) { answer = std::move(result); });
  }
  Result<> record(const char* directory_uuid) {
    MemberRecord record;
    record.directory_uuid = directory_uuid;
    std::optional<Result<>> result;
    server.record(member.id(0), record, [&](Result<> outcome) { result = std::move(outcome); });
    member.loop.run();
    return result.value();
  }
  MembersAnswer list(MemberId from) {
    std::optional<Blob> reply;
    server.answer_members(from, [&](Blob answered) { reply = std::move(answered); });
    if (!member.calls.empty()) member.reply(0, fail(Code::NotLeader, "there is no leader now"));
    member.loop.run();
    return decode_members(reply.value().view()).value();
  }

  testing::TestRaft member;
  MembershipServer server{{.token = "t", .cluster_id = 7}, member.driver, member};
  std::optional<Result<ChangeAnswer>> answer;
};

TEST(MembershipServer, LeaderAppendsAChange) {
  ServerBench bench(1);
  bench.member.lead();
  bench.change(AddMember{.peer_urls = {"http://10.0.0.2:2380"}, .learner = true});
  ASSERT_TRUE(bench.answer && *bench.answer && **bench.answer);
  const ChangeBegun begun = ***bench.answer;
  EXPECT_EQ(begun.index, bench.member.driver.raft().last_index());
  EXPECT_TRUE(bench.member.driver.raft().configuration().is_learner(begun.subject));
}

TEST(MembershipServer, SecondChangeIsRefusedUntilTheFirstIsCommitted) {
  ServerBench bench(1);
  bench.member.lead();
  bench.member.slow_disk = true;
  bench.change(AddMember{.peer_urls = {"http://10.0.0.2:2380"}, .learner = true});
  ASSERT_TRUE(bench.answer && *bench.answer && **bench.answer);
  const UpdateMember update{.id = bench.member.id(0), .peer_urls = {"http://10.0.0.9:2380"}};
  bench.change(update);
  ASSERT_TRUE(bench.answer && *bench.answer && !**bench.answer);
  EXPECT_EQ((**bench.answer).error(), MemberFailure::ChangeInProgress);
  bench.member.finish_writes();
  bench.change(update);
  EXPECT_TRUE(bench.answer && *bench.answer && **bench.answer);
}

// Core M5b: only members that answered after the request count.
TEST(MembershipServer, RemovalThatCostsTheQuorumIsRefused) {
  ServerBench bench(3);
  bench.member.lead();
  bench.member.silent = {bench.member.id(2)};
  bench.change(RemoveMember{bench.member.id(1)});
  bench.member.loop.run();
  EXPECT_FALSE(bench.answer.has_value()) << "the third member gets time to answer";
  bench.member.loop.run_for(bench.member.driver.options().election * 2);
  ASSERT_TRUE(bench.answer && *bench.answer && !**bench.answer);
  EXPECT_EQ((**bench.answer).error(), MemberFailure::Unhealthy);
  bench.change(RemoveMember{bench.member.id(2)});
  bench.member.loop.run();
  EXPECT_TRUE(bench.answer && *bench.answer && **bench.answer) << "a stopped member can be removed";
}

TEST(MembershipServer, MemberWithAnotherDataDirectoryIsRefused) {  // core M1b
  ServerBench bench(1);
  bench.member.lead();
  EXPECT_TRUE(bench.record("a").has_value());
  EXPECT_TRUE(bench.record("a").has_value());
  const Result<> other = bench.record("b");
  ASSERT_FALSE(other.has_value());
  EXPECT_EQ(other.error().code, Code::Refused);
}

TEST(MembershipServer, ListIsConfirmedOnlyByALeader) {  // core M6
  ServerBench leader(3);
  leader.member.lead();
  const MembersAnswer confirmed = leader.list(kNoMember);
  EXPECT_TRUE(confirmed.confirmed);
  EXPECT_EQ(confirmed.cluster_id, 7U);
  EXPECT_EQ(confirmed.members.size(), 3U);
  ServerBench alone(3);
  const MembersAnswer unconfirmed = alone.list(kNoMember);
  EXPECT_FALSE(unconfirmed.confirmed);
  EXPECT_EQ(unconfirmed.members.size(), 3U);
}

}  // namespace
}  // namespace witan::node
