#include "core/node/consensus/proposal_appender.h"

#include <optional>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_raft.h"

namespace witan::node {
namespace {

// The leader of a cluster of one.
struct AppenderBench {
  AppenderBench() { member.lead(); }

  WallTime newest_stamp() const { return store::decode(member.committed.back().data.view()).value().header.stamp; }
  Blob forward(raft::Term term) {
    std::optional<Blob> reply;
    appender.answer_forward({.payload = encode_forward(term, {testing::proposal_of(0, "b").command})},
                            [&](Blob answer) { reply = std::move(answer); });
    member.loop.run();
    return reply.value();
  }
  Blob log_end(raft::Term term) {
    std::optional<Blob> reply;
    appender.answer_log_end({.payload = encode_term(term)}, [&](Blob answer) { reply = std::move(answer); });
    return reply.value();
  }

  testing::TestRaft member{1};
  ClusterClock clock{member.id(0), WallTime{}, member.loop.now(), Logger()};
  LeaderStats stats;
  ProposalAppender appender{member.driver, clock, stats};
};

TEST(ProposalAppender, EntriesGetTheTimeOfTheLeader) {  // core C4
  AppenderBench bench;
  std::optional<raft::ProposeResult> result;
  std::vector<Proposal> batch;
  batch.push_back(testing::proposal_of(3, "a"));
  bench.appender.append(std::move(batch), [&](const std::vector<Proposal>& returned, raft::ProposeResult where) {
    EXPECT_EQ(returned.at(0).request, 3U);
    result = std::move(where);
  });
  bench.member.loop.run();
  ASSERT_TRUE(result && result->has_value());
  EXPECT_EQ(bench.newest_stamp(), bench.member.loop.wall());
  bench.member.loop.run_for(seconds(5));
  EXPECT_TRUE(decode_accepted(bench.forward(bench.member.driver.status().term).view()).has_value());
  EXPECT_EQ(bench.newest_stamp(), bench.member.loop.wall());
}

TEST(ProposalAppender, ForwardedBatchOfAnotherTermIsRefused) {  // core L5d
  AppenderBench bench;
  const raft::Index last = bench.member.driver.raft().last_index();
  const auto refused = decode_accepted(bench.forward(bench.member.driver.status().term + 1).view());
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, Code::NotLeader);
  EXPECT_EQ(bench.member.driver.raft().last_index(), last);
}

TEST(ProposalAppender, LogEndIsKnownToTheLeaderOfTheTermOnly) {  // core P2a
  AppenderBench bench;
  const raft::Term term = bench.member.driver.status().term;
  EXPECT_EQ(decode_index(bench.log_end(term).view()).value(), bench.member.driver.raft().last_index());
  EXPECT_FALSE(decode_index(bench.log_end(term + 1).view()).has_value());
}

TEST(ProposalAppender, CheckpointOmitsLeasesThatAnUnappliedEntryRestarts) {  // core L3a
  using store::LeaseId;
  AppenderBench bench;
  const raft::Term term = bench.member.driver.status().term;
  bench.member.slow_disk = true;
  bench.appender.append_in(term, store::encode({.header = {}, .body = store::SessionAttach{.id = LeaseId(1)}}), {});
  bench.appender.append_in(term, store::encode({.header = {}, .body = store::LeaseGrant{.id = LeaseId(2)}}), {});
  bench.appender.append_checkpoint(term, {.items = {{LeaseId(1), 5}, {LeaseId(2), 5}, {LeaseId(3), 5}}});
  bench.member.finish_writes();
  const store::Command logged = store::decode(bench.member.committed.back().data.view()).value();
  const auto& items = std::get<store::LeaseCheckpoint>(logged.body).items;
  ASSERT_EQ(items.size(), 1U);
  EXPECT_EQ(items[0].id, LeaseId(3));
}

}  // namespace
}  // namespace witan::node
