#include "core/node/new_history.h"

#include <cstdint>

#include <gtest/gtest.h>

#include "core/store/feature_level.h"
#include "core/store/store.h"

namespace witan::node::new_history_test {

struct Saved {
  explicit Saved(uint32_t level = store::kFeatureLevel) {
    const Blob mark = store::encode_mark(level);
    state.apply(++index, store::decode(mark.view()).value(), false);
  }
  void grant(int64_t id, Duration ttl) {
    state.apply(++index, {.body = store::LeaseGrant{.id = store::LeaseId(id), .ttl_ms = ttl / milliseconds(1)}}, false);
  }
  void revoke(int64_t id) { state.apply(++index, {.body = store::LeaseRevoke{.id = store::LeaseId(id)}}, false); }
  Duration default_hold() const { return milliseconds(plan_new_history(state, {}).value().steps.hold_ms); }

  store::Store state;
  uint64_t index = 0;
};

TEST(NewHistory, DefaultRaisesTheRevisionAndHoldsWrites) {
  const HistoryPlan plan = plan_new_history(Saved().state, {}).value();
  EXPECT_TRUE(plan.steps.owes_jump());
  EXPECT_EQ(plan.steps.hold_ms, 60'000);
  EXPECT_TRUE(plan.warnings.empty());
}

TEST(NewHistory, HoldCoversTheLongestTtlThatWasEverGranted) {
  Saved saved;
  saved.grant(1, seconds(120));
  saved.revoke(1);
  EXPECT_EQ(saved.default_hold(), seconds(120));
  saved.grant(2, milliseconds(10 * store::kEndlessTtlMs));
  EXPECT_EQ(saved.default_hold(), seconds(120)) << "a mirror's lease holds no lock";
  saved.grant(3, seconds(3600));
  EXPECT_EQ(saved.default_hold(), seconds(300));
  EXPECT_EQ(plan_new_history(saved.state, {.hold_writes = seconds(1)}).value().warnings.size(), 1U);
}

TEST(NewHistory, StateOfAnEarlierLevelShowsOnlyItsPresentLeases) {
  Saved saved(store::kFeatureOfLongestTtl - 1);
  saved.grant(1, seconds(200));
  saved.grant(2, seconds(90));
  saved.revoke(1);
  EXPECT_EQ(saved.default_hold(), seconds(90));
  const Blob mark = store::encode_mark(store::kFeatureOfLongestTtl);
  saved.state.apply(++saved.index, store::decode(mark.view()).value(), false);
  saved.revoke(2);
  EXPECT_EQ(saved.default_hold(), seconds(90));
}

TEST(NewHistory, PlannedMoveContinuesTheHistoryUnlessAHoldIsOpen) {
  Saved saved;
  const HistoryPlan plan = plan_new_history(saved.state, {.end_sessions = false}).value();
  EXPECT_EQ(plan.revision_bump, 0);
  EXPECT_FALSE(plan.steps.holds_writes());
  EXPECT_FALSE(plan_new_history(saved.state, {.end_sessions = false, .hold_writes = seconds(1)}));
  ASSERT_TRUE(saved.state.begin_cluster(7, 1, {.hold_ms = 5000}));
  EXPECT_EQ(plan_new_history(saved.state, {.end_sessions = false}).value().steps.hold_ms, 5000);
}

TEST(NewHistory, BumpBelowTheEndOfAnArchiveIsRejected) {
  const Saved saved;
  EXPECT_FALSE(plan_new_history(saved.state, {.revision_bump = 99}, {store::Revision(100)}));
  const HistoryPlan plan = plan_new_history(saved.state, {.revision_bump = 100}, {store::Revision(100)}).value();
  EXPECT_FALSE(plan.steps.owes_jump());
  EXPECT_TRUE(plan.steps.holds_writes());
}

TEST(NewHistory, BootstrapAlwaysRaisesTheRevisionAndHoldsWritesOnlyIfLate) {
  const Saved empty;
  for (const bool end_sessions : {true, false}) {
    for (const Bootstrap when : {Bootstrap::OnFirstDay, Bootstrap::Late}) {
      const HistoryPlan plan = plan_bootstrap(empty.state, {.end_sessions = end_sessions}, when).value();
      EXPECT_TRUE(plan.steps.owes_jump());
      EXPECT_EQ(plan.steps.holds_writes(), end_sessions && when == Bootstrap::Late);
    }
  }
}

}  // namespace witan::node::new_history_test
