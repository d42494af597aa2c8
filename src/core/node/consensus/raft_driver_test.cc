#include "core/node/consensus/raft_driver.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

using testing::TestRaft;

raft::Propose one_command(const char* text) { return {.commands = {Blob(text)}, .only_in = {}}; }

TEST(RaftDriver, DeadlinesLeadToAnElection) {
  TestRaft member(3);
  member.lead();
  EXPECT_TRUE(member.driver.is_leader());
  EXPECT_GE(member.loop.now() - Instant{1'000'000'000}, member.driver.options().election);
}

TEST(RaftDriver, EventOfACallbackIsHandledAfterThePresentOne) {
  TestRaft member(1);
  member.lead();
  std::vector<std::string> answered;
  member.driver.feed(one_command("a"), [&](const raft::ProposeResult&) {
    member.driver.feed(one_command("b"), [&](const raft::ProposeResult&) { answered.push_back("b"); });
    answered.push_back("a");
  });
  EXPECT_EQ(answered, (std::vector<std::string>{"a", "b"}));
}

TEST(RaftDriver, DurableTaskWaitsForTheWrite) {  // core S4
  TestRaft member(1);
  member.lead();
  member.slow_disk = true;
  member.driver.feed(one_command("a"));
  bool durable = false;
  member.driver.when_durable(member.driver.raft().last_index(), [&] { durable = true; });
  member.loop.run();
  EXPECT_FALSE(durable);
  member.finish_writes();
  EXPECT_TRUE(durable);
}

TEST(RaftDriver, LeadershipIsConfirmedByAQuorum) {
  TestRaft member(3);
  member.lead();
  member.silent = {member.id(1), member.id(2)};
  std::optional<Result<raft::Index>> led;
  member.driver.confirm_leadership([&](Result<raft::Index> index) { led = std::move(index); });
  member.loop.run();
  EXPECT_FALSE(led.has_value());
  member.silent = {member.id(2)};
  member.loop.run_for(member.driver.options().heartbeat * 2);
  ASSERT_TRUE(led && led->has_value());
  EXPECT_EQ(**led, member.driver.raft().commit_index());
}

TEST(RaftDriver, ReadFailsWhenThisMemberIsReplacedAsLeader) {
  TestRaft member(3);
  member.lead();
  member.silent = {member.id(1), member.id(2)};
  std::vector<Code> errors;
  const auto note = [&](const Result<raft::Index>& index) {
    if (!index) errors.push_back(index.error().code);
  };
  member.driver.confirm_leadership(note);
  EXPECT_TRUE(errors.empty());
  member.follow(member.id(1), member.driver.status().term.value + 1);
  EXPECT_EQ(errors, std::vector{Code::NotLeader});
  member.driver.confirm_leadership(note);
  EXPECT_EQ(errors, (std::vector{Code::NotLeader, Code::NotLeader}));
}

}  // namespace
}  // namespace witan::node
