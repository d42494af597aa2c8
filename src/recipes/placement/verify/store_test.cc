// Samples that PlacementStore must accept or reject.
#include "recipes/placement/verify/store.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify::placement_store_test {

using stored::Order;
using stored::Report;
using enum stored::State::Kind;
using enum Order::Reason;
using Status = stored::Registration::Status;

const stored::State kPrimary{"primary", Bounded};
const stored::State kReplica{"replica", Resting};
const stored::State kOffline{"offline", Initial};
constexpr int64_t kLeader = 7;

// Both partitions have their primary on a, and a replica on b. c has nothing.
class PlacementStoreTest : public testing::Test {
 protected:
  PlacementStoreTest() {
    commit({definition_, stored::Candidate{kLeader}, stored::Candidate{kLeader + 1}});
    for (const char* id : {"a", "b", "c"}) commit({stored::Registration{id, 1}});
    for (const uint32_t partition : {0, 1}) {
      move({{partition, "a", 1}, kPrimary});
      move({{partition, "b", 1}, kReplica});
    }
  }

  void commit(std::vector<stored::Change> changes, bool by_operator = false) {
    ++revision_;
    store_.apply({revision_, at_ms(revision_), std::move(changes), by_operator});
  }
  void give(const Order& order) {
    stored::Holders& holders = holders_.at(order.replica.partition);
    if (order.reason == Dropped) holders.current.erase(order.replica.participant);
    commit({order, holders, stored::Owners{order.replica.partition, {"a", "b"}, kLeader}});
  }
  void move(const Order& order) {
    give(order);
    stored::Holders& holders = holders_.at(order.replica.partition);
    if (order.value->kind == Initial) {
      holders.current.erase(order.replica.participant);
      return commit({Order{order.replica}, Report{order.replica}, holders});
    }
    holders.current.insert(order.replica.participant);
    commit({Report{order.replica, order.value, revision_}, holders});
  }
  void drain_b() {
    commit({stored::Drain{"b"}});
    for (const uint32_t partition : {0, 1}) move({{partition, "b", 1}, kOffline, Stopped});
  }
  std::vector<Violation> check() const { return store_.check(drains_); }

  stored::Definition definition_{.states = {"primary", "replica"}, .least = 1, .throttle = 1, .total_throttle = 2};
  PlacementStore store_{2};
  std::vector<stored::Holders> holders_{{0}, {1}};
  std::vector<PlacementDrain> drains_;
  int64_t revision_ = 0;
};

TEST_F(PlacementStoreTest, AcceptsAMoveThatAddsFirst) {
  move({{0, "c", 1}, kReplica});
  move({{0, "b", 1}, kOffline, Dropped});
  EXPECT_ACCEPTED(check());
}

TEST_F(PlacementStoreTest, RejectsADropBeforeTheNewReplicaServes) {
  give({{0, "c", 1}, kReplica});
  give({{0, "b", 1}, kOffline, Dropped});
  EXPECT_BROKEN(check(), "dropped");
}

TEST_F(PlacementStoreTest, RejectsADropBeforeTheNewReplicaIsAHolder) {
  move({{0, "c", 1}, kReplica});
  holders_[0].current.erase("c");
  give({{0, "b", 1}, kOffline, Dropped});
  EXPECT_BROKEN(check(), "dropped");
}

TEST_F(PlacementStoreTest, RejectsTheReturnOfADrainedHolderInAStrictPlacement) {
  holders_[0].current.insert("c");
  for (const bool strict : {false, true}) {
    EXPECT_ACCEPTED(check());
    definition_.strict = strict;
    commit({definition_, Order{{0, "c", 1}}, stored::Registration{"c", 1, Status::Deleted}, stored::Drain{"c"}});
    drains_.push_back({"c", at_ms(revision_), at_ms(revision_)});
    commit({stored::Registration{"c", 1}});
    give({{0, "c", 1}, kReplica});
  }
  EXPECT_BROKEN(check(), "drained");
}

TEST_F(PlacementStoreTest, RejectsTheDropOfAFormerHolder) {
  move({{0, "c", 1}, kReplica});
  holders_[0].former.insert("b");
  give({{0, "b", 1}, kOffline, Dropped});
  EXPECT_BROKEN(check(), "holders");
}

TEST_F(PlacementStoreTest, RejectsTheRemovalOfAllHoldersUnlessTheOperatorDoesIt) {
  commit({stored::Holders{0}}, true);
  EXPECT_ACCEPTED(check());
  EXPECT_EQ(store_.accepted_losses(0), std::vector{revision_});
  commit({stored::Holders{1}});
  EXPECT_BROKEN(check(), "holders");
}

TEST_F(PlacementStoreTest, RejectsTwoDropsThatCountOnEachOther) {
  move({{0, "c", 1}, kReplica});
  give({{0, "b", 1}, kOffline, Dropped});
  give({{0, "c", 1}, kOffline, Dropped});
  EXPECT_BROKEN(check(), "dropped");
}

TEST_F(PlacementStoreTest, RejectsTwoSuchDropsInOneRevision) {
  move({{0, "c", 1}, kReplica});
  commit({Order{{0, "b", 1}, kOffline, Dropped}, Order{{0, "c", 1}, kOffline, Dropped}, stored::Owners{0, {}, kLeader},
          stored::Holders{0, {"a"}}});
  EXPECT_BROKEN(check(), "dropped");
}

TEST_F(PlacementStoreTest, RejectsAStopBelowTheMinimumUnlessTheParticipantLeaves) {
  definition_.least = 2;
  commit({definition_, stored::Registration{"b", 1, Status::Leaving}});
  move({{0, "b", 1}, kOffline, Stopped});
  EXPECT_ACCEPTED(check());
  commit({stored::Registration{"b", 1}, stored::Drain{"b"}});
  give({{1, "b", 1}, kOffline, Stopped});
  EXPECT_BROKEN(check(), "minimum");
}

TEST_F(PlacementStoreTest, RejectsAWriteOfAFormerController) {
  commit({stored::Candidate{kLeader, false}});
  give({{0, "c", 1}, kReplica});
  EXPECT_BROKEN(check(), "controller");
}

TEST_F(PlacementStoreTest, RejectsAnOrderWithoutOwnersUnlessTheOperatorGivesIt) {
  commit({Order{{0, "b", 1}, kPrimary}}, true);
  EXPECT_ACCEPTED(check());
  commit({Order{{1, "b", 1}, kPrimary}});
  EXPECT_BROKEN(check(), "controller");
}

TEST_F(PlacementStoreTest, RejectsAWriteAfterTheDeletionOfItsSlot) {
  commit({stored::Slot{0, "primary", 20}});
  commit({stored::FencedWrite{0, "primary", 20}});
  EXPECT_ACCEPTED(check());
  commit({stored::Slot{0, "primary", 20, false}, stored::Slot{0, "primary", 22}});
  commit({stored::FencedWrite{0, "primary", 20}});
  EXPECT_BROKEN(check(), "fenced");
}

TEST_F(PlacementStoreTest, RejectsAnOrderAboveTheThrottleOfItsParticipant) {
  give({{0, "c", 1}, kReplica});
  give({{1, "c", 1}, kReplica});
  EXPECT_BROKEN(check(), "throttle");
}

TEST_F(PlacementStoreTest, RejectsAnOrderAboveTheTotalThrottleUnlessItPromotes) {
  give({{0, "a", 1}, kReplica});
  give({{0, "c", 1}, kReplica});
  give({{1, "c", 1}, kPrimary});
  EXPECT_ACCEPTED(check());
  commit({stored::Registration{"d", 1}});
  give({{1, "d", 1}, kReplica});
  EXPECT_BROKEN(check(), "throttle");
}

TEST_F(PlacementStoreTest, RejectsANewOwnerDuringMaintenance) {
  definition_.maintenance = true;
  commit({definition_, Order{{0, "b", 1}}, Report{{0, "b", 1}}});
  move({{0, "b", 1}, kReplica});
  EXPECT_ACCEPTED(check());
  give({{0, "c", 1}, kReplica});
  EXPECT_BROKEN(check(), "maintenance");
}

TEST_F(PlacementStoreTest, RejectsADrainThatEndsBeforeTheLastReplica) {
  drain_b();
  drains_ = {{"b", at_ms(1), at_ms(revision_ - 1)}};
  EXPECT_BROKEN(check(), "drained");
}

TEST_F(PlacementStoreTest, AcceptsAReplicaAfterADrainOnlyAfterEnable) {
  drain_b();
  drains_ = {{"b", at_ms(1), at_ms(revision_)}};
  const PlacementStore drained = store_;
  commit({stored::Drain{"b", false}});
  give({{0, "b", 1}, kReplica});
  EXPECT_ACCEPTED(check());
  store_ = drained;
  give({{0, "b", 1}, kReplica});
  EXPECT_BROKEN(check(), "drained");
}

TEST_F(PlacementStoreTest, RejectsAnOrderAfterConvergenceUnlessSomethingHasChanged) {
  store_.expect_stillness();
  commit({stored::Registration{"d", 1}});
  move({{0, "d", 1}, kReplica});
  EXPECT_ACCEPTED(check());
  store_.expect_stillness();
  give({{0, "c", 1}, kReplica});
  EXPECT_BROKEN(check(), "still");
}

TEST_F(PlacementStoreTest, ConvergesOnlyWithAllReplicasInTheirStates) {
  EXPECT_EQ(store_.unconverged(), "");
  const PlacementStore converged = store_;
  const std::vector<std::vector<stored::Change>> flaws{{Order{{0, "b", 1}, kReplica}},
                                                       {Report{{0, "b", 1}, kPrimary}},
                                                       {Order{{0, "b", 1}}, Report{{0, "b", 1}}},
                                                       {Report{{0, "c", 1}, kReplica}},
                                                       {stored::Registration{"b", 1, Status::Deleted}},
                                                       {stored::Drain{"c"}}};
  for (size_t i = 0; i < flaws.size(); ++i) {
    store_ = converged;
    commit(flaws[i], true);
    EXPECT_NE(store_.unconverged(), "") << i;
  }
}

}  // namespace witan::verify::placement_store_test
