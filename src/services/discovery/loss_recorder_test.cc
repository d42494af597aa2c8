#include "services/discovery/loss_recorder.h"

#include <string>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "services/discovery/reaper.h"
#include "services/discovery/registration.h"
#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::loss_recorder_test {

class LostServices : public ::testing::Test, protected testing::TestRegistry {
 protected:
  // Writes the keys of the library's registration. The id is also the lease.
  void start(int id, bool is_leaving = false, const std::string& name = "web") {
    const store::LeaseId lease(id);
    const registry::Service service{.name = name, .node = "a", .id = std::to_string(id), .leaving = is_leaving};
    client.apply(store::LeaseGrant{.id = lease, .ttl_ms = 10'000});
    apply(store::Put{.key = fmt::format("/witan/writers/{:x}/{}/a/{}", id, name, id), .lease = lease});
    apply(store::Put{.key = key_of(service), .value = encode(service), .lease = lease});
  }
  void end(int id) { apply(store::LeaseRevoke{store::LeaseId(id), store::LeaseKind::Etcd}); }
  void deregister(std::string_view id) {
    ASSERT_TRUE(write([&](Draft& draft) { delete_service(draft, "a", id); }));
  }
  std::string_view cause_after(Duration time = seconds(2)) {
    loop.run_for(time);
    const std::vector<Loss> losses = losses_in(view());
    return losses.empty() ? "none" : name_of(losses.front().cause);
  }

  Reaper reaper_{loop, live, committer, log};
  LossRecorder recorder_{loop, live, committer};
};

TEST_F(LostServices, CrashOfTheLastInstanceIsRecordedUntilAnInstanceReturns) {
  start(1);
  start(2);
  end(1);
  EXPECT_EQ(cause_after(), "none");
  end(2);
  EXPECT_EQ(cause_after(), "expired");
  start(3);
  EXPECT_EQ(cause_after(), "none");
}

TEST_F(LostServices, OrderlyEndAndDeregistrationAreNoLoss) {
  start(1);
  start(1, true);
  end(1);
  EXPECT_EQ(cause_after(), "none");
  start(2);
  deregister("2");
  end(2);
  EXPECT_EQ(cause_after(), "none");
}

TEST_F(LostServices, RecordPassesTheQuotaAndEndsAfterThreeDays) {
  start(1);
  reach_quota();
  end(1);
  EXPECT_EQ(cause_after(seconds(71 * 3600)), "expired");
  EXPECT_EQ(cause_after(seconds(3601)), "none");
}

TEST_F(LostServices, FollowerRecordsWhatTheLeaderHasMissedButNotWhatAnOperatorHasCleared) {
  client.set_view({.leader = MemberId(8)});
  start(1);
  end(1);
  EXPECT_EQ(cause_after(), "none");
  put(loss_key("web"), encode(Loss{.name = "web"}));
  erase(loss_key("web"));
  EXPECT_EQ(cause_after(seconds(10)), "none");
  start(2);
  end(2);
  EXPECT_EQ(cause_after(seconds(7)), "expired");
}

TEST_F(LostServices, DeletionOfACriticalInstanceCountsOnlyIfItsCheckHasCausedIt) {
  const auto add_critical = [this](Duration own, Duration of_agent) {
    put(registry::Service{.name = "web", .node = "a", .id = "w"});
    put(registry::Check{
        .node = "a", .id = "c", .service_id = "w", .deregister_after = own, .agent_deregister_after = of_agent});
  };
  add_critical(seconds(60), {});
  deregister("w");
  EXPECT_EQ(cause_after(), "none");
  add_critical(seconds(60), {});
  EXPECT_EQ(cause_after(seconds(62)), "critical");
  add_critical({}, seconds(60));
  EXPECT_EQ(cause_after(seconds(62)), "none");
  deregister("w");
  EXPECT_EQ(cause_after(), "critical");
}

TEST_F(LostServices, EndOfACuratorInstanceHasAnUnknownCause) {
  ASSERT_TRUE(write([](Draft& draft) { draft.put("/d/web/1", R"({"address":"h","port":1})", seconds(9)); }));
  put(registry::kSettings, R"({"curator":["/d/"]})");
  expire("/d/web/1");
  EXPECT_EQ(cause_after(), "unknown");
}

TEST_F(LostServices, EndDuringAGapHasAnUnknownCause) {
  start(1);
  client.begin_gap();
  end(1);
  client.end_gap();
  EXPECT_EQ(cause_after(), "unknown");
}

TEST_F(LostServices, NewRecordReplacesTheOldestAtTheLimit) {
  for (size_t i = 0; i < kMaxLostServices; ++i) put(loss_key(std::to_string(i)), "{}");
  start(1);
  end(1);
  EXPECT_EQ(cause_after(), "expired");
  EXPECT_FALSE(view().find(loss_key("0")));
  EXPECT_TRUE(view().find(loss_key("1")));
}

}  // namespace witan::discovery::loss_recorder_test
