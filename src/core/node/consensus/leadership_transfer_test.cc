#include "core/node/consensus/leadership_transfer.h"

#include <optional>
#include <utility>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

// A leader with its LeadershipTransfer.
struct TransferBench {
  explicit TransferBench(size_t voters) : member(voters) {
    member.status_changed = [this](const raft::Status& before, const raft::Status& now) {
      transfer.on_raft_status(before, now);
    };
    member.transfer_refused = [this](Error why) { transfer.on_refused(std::move(why)); };
    member.lead();
  }
  std::optional<Result<>> start(MemberId to) {
    transfer.transfer(to, [this](Result<> outcome) { last = std::move(outcome); });
    member.loop.run();
    return last;
  }

  testing::TestRaft member;
  LeadershipTransfer transfer{member.driver};
  std::optional<Result<>> last;  // the result of the last transfer
};

TEST(LeadershipTransfer, SucceedsWhenTheTargetLeads) {
  TransferBench bench(3);
  EXPECT_FALSE(bench.start(bench.member.id(1)).has_value());
  bench.member.follow(bench.member.id(1), bench.member.driver.status().term.value + 1);
  ASSERT_TRUE(bench.last.has_value());
  EXPECT_TRUE(bench.last->has_value());
}

TEST(LeadershipTransfer, TimesOutIfTheTargetDoesNotCampaign) {
  TransferBench bench(3);
  EXPECT_FALSE(bench.start(bench.member.id(1)).has_value());
  bench.member.loop.run_for(bench.member.driver.options().election * 2);
  ASSERT_TRUE(bench.last && !bench.last->has_value());
  EXPECT_EQ(bench.last->error().code, Code::Timeout);
}

TEST(LeadershipTransfer, RejectsASecondTransferAndUnknownTargets) {
  TransferBench bench(3);
  const auto unknown = bench.start(MemberId(77));
  ASSERT_TRUE(unknown && !unknown->has_value());
  EXPECT_EQ(unknown->error().code, Code::Invalid);
  bench.last.reset();
  EXPECT_FALSE(bench.start(bench.member.id(1)).has_value());
  const auto second = bench.start(bench.member.id(2));
  ASSERT_TRUE(second && !second->has_value());
  EXPECT_EQ(second->error().code, Code::Refused);
}

TEST(LeadershipTransfer, RetiringLeaderWaitsForItsSuccessor) {
  TransferBench bench(3);
  bool retired = false;
  bench.transfer.retire(seconds(5), [&] { retired = true; });
  bench.member.loop.run();
  EXPECT_FALSE(retired);
  bench.member.follow(bench.member.id(2), bench.member.driver.status().term.value + 1);
  EXPECT_TRUE(retired);
}

TEST(LeadershipTransfer, SingleVoterRetiresAtOnce) {
  TransferBench bench(1);
  bool retired = false;
  bench.transfer.retire(seconds(5), [&] { retired = true; });
  EXPECT_FALSE(retired) << "never before the call returns";
  bench.member.loop.run();
  EXPECT_TRUE(retired);
}

}  // namespace
}  // namespace witan::node
