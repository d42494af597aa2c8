// Writes whose clients give up, on whole members (core P6).
#include "core/node/requester.h"

#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "core/node/testing/cluster.h"

namespace witan::node::requester_test {
namespace {

using testing::is_done;

struct AbandonedWrite : ::testing::Test {
  using Slot = std::shared_ptr<std::optional<Outcome>>;

  AbandonedWrite() {
    cluster.start();
    EXPECT_TRUE(is_done(cluster.put(cluster[0], "first", "v")));
  }

  void lose_quorum() {
    cluster[1].kill();
    cluster[2].kill();
    cluster.loop().run_for(seconds(5));
  }
  void regain_quorum() {
    cluster[1].start();
    cluster[2].start();
    EXPECT_NE(cluster.leader(), nullptr);
  }
  Slot put(std::string_view key, Requester requester) {
    auto slot = std::make_shared<std::optional<Outcome>>();
    cluster[0].client().propose(Caller::of("", std::move(requester)), store::Put{.key = key, .value = "v"},
                                [slot](Outcome outcome) { *slot = std::move(outcome); });
    return slot;
  }
  bool is_refused(const Slot& slot) {
    EXPECT_TRUE(cluster.run_until([&] { return slot->has_value(); }));
    return std::holds_alternative<NotApplied>(slot->value());
  }

  testing::Cluster cluster{3};
  std::optional<RequesterSource> source{std::in_place};
};

TEST_F(AbandonedWrite, OnlyTheHeldWritesOfWaitingClientsAndOfTheMemberAreProposed) {
  lose_quorum();
  RequesterSource patient;
  RequesterSource half_closed;
  const Slot left = put("left", source->requester());
  const Slot half = put("half", half_closed.requester());
  put("patient", patient.requester());
  put("own", {});
  cluster.loop().run_for(milliseconds(50));
  source.reset();
  half_closed.half_close(cluster.loop().now());
  regain_quorum();
  cluster.loop().run_for(seconds(1));
  EXPECT_TRUE(is_refused(left));
  EXPECT_TRUE(is_refused(half));
  EXPECT_EQ(cluster.local(cluster[0], "left") + cluster.local(cluster[0], "half"), "");
  EXPECT_EQ(cluster.local(cluster[0], "patient") + cluster.local(cluster[0], "own"), "vv");
}

TEST_F(AbandonedWrite, AHalfClosedClientIsServedUntilTheLeaderIsLost) {
  source->half_close(cluster.loop().now());
  EXPECT_FALSE(is_refused(put("before", source->requester())));
  lose_quorum();
  regain_quorum();
  EXPECT_TRUE(is_refused(put("after", source->requester())));
}

TEST_F(AbandonedWrite, AWriteThatHasLeftTheMemberKeepsItsOutcome) {
  for (size_t i = 0; i < cluster.size(); ++i) cluster[i].stall_log(true);
  const Slot sent = put("sent", source->requester());
  cluster.loop().run_for(milliseconds(50));
  source.reset();
  cluster.loop().run_for(milliseconds(200));
  for (size_t i = 0; i < cluster.size(); ++i) cluster[i].stall_log(false);
  EXPECT_FALSE(is_refused(sent));
  EXPECT_EQ(cluster.local(cluster[0], "sent"), "v");
}

TEST_F(AbandonedWrite, NoWriteOfASessionFollowsADroppedOne) {  // core L5d
  const auto opened = cluster.propose(cluster[0], store::SessionOpen{.member_number = 1, .ttl_ms = 60'000});
  const auto session = std::get<store::LeaseGrantResult>(std::get<Done>(opened.value()).reply.result);
  int refused = 0;
  for (const Requester& requester : {RequesterSource::departed(), Requester()}) {
    cluster[0].client().propose_as(
        {.session = session.id, .generation = session.generation, .requester = requester}, store::ZnodeTxn{},
        [&](const Outcome& outcome) { refused += std::holds_alternative<NotApplied>(outcome); });
  }
  cluster.loop().run_for(seconds(1));
  EXPECT_EQ(refused, 2);
}

TEST_F(AbandonedWrite, TheMembersDoNotChangeForAClientThatHasLeft) {
  std::optional<bool> changed;
  cluster[0].client().change_members(Caller::of("", RequesterSource::departed()),
                                     AddMember{.peer_urls = {"http://n4:1"}, .learner = true},
                                     [&](const auto& result) { changed = result.has_value(); });
  cluster.loop().run_for(seconds(5));
  EXPECT_EQ(changed, false);
}

}  // namespace
}  // namespace witan::node::requester_test
