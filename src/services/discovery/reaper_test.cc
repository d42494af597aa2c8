#include "services/discovery/reaper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/entries.h"
#include "services/discovery/registration.h"
#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::reaper_test {
namespace {

using registry::Status;
using ::testing::Contains;
using ::testing::HasSubstr;

class Reaping : public ::testing::Test, protected testing::TestRegistry {
 protected:
  static constexpr const char* kAgentBeat = "/witan/heartbeats/a/serfhealth";
  static constexpr const char* kBeat = "/witan/heartbeats/a/c";

  void add_instance(Status status, Duration deregister_after = {}) {
    put(registry::Service{.name = "web", .node = "a", .id = "w"});
    const registry::Check record{.node = "a",
                                 .id = "c",
                                 .service_id = "w",
                                 .status = status,
                                 .deregister_after = deregister_after,
                                 .probe = {.kind = registry::CheckKind::Ttl, .ttl = seconds(10)}};
    ASSERT_TRUE(commit([&](Draft& draft) { return put_check(draft, record); }));
  }
  void announce_agent() {
    const registry::Check record{.node = "a", .id = "serfHealth", .status = Status::Passing, .origin = "agent"};
    ASSERT_TRUE(write([&](Draft& draft) {
      draft.put(key_of(record), encode(record));
      draft.put(kAgentBeat, "", seconds(10));
    }));
  }
  // The session "s" depends on a check of the node "a", and locks "/consul/l".
  void lock(std::string check) {
    const Session session{.node = "a", .release = {.lock_delay = seconds(3)}, .node_checks = {std::move(check)}};
    ASSERT_TRUE(write([&](Draft& draft) { draft.put(session_key("s"), encode(session), seconds(20)); }));
    ASSERT_TRUE(write([](Draft& draft) { EXPECT_TRUE(acquire(draft, read_entry(draft, "/consul/l"), "s", {})); }));
  }
  bool locked() const { return !decode_attributes(view().find("/witan/kv/consul/l")->value).session.empty(); }
  // Returns the time until the key is deleted.
  Duration lifetime_of(std::string_view key) {
    const Instant start = loop.now();
    EXPECT_TRUE(loop.run_until([&] { return !view().find(key); }, seconds(100 * 3600)));
    return loop.now() - start;
  }
  // The reaper forgets all that it has seen, as after a restart.
  void rebuild_view() {
    client.begin_gap();
    put("/other", "v");
    client.end_gap();
    loop.run();
  }

  Reaper reaper_{loop, live, committer, log};
};

TEST_F(Reaping, ExpiredSessionReleasesItsLockAndThenItsLockDelayAlsoAtTheQuota) {
  lock("serfHealth");
  reach_quota();
  expire(session_key("s"));
  EXPECT_FALSE(locked());
  EXPECT_EQ(lifetime_of("/witan/lock-delays/consul/l"), seconds(3));
}

TEST_F(Reaping, ScriptOfASilentMemberStopsPassing) {
  put(registry::Check{
      .node = "a", .id = "c", .status = Status::Passing, .probe = {.kind = registry::CheckKind::Script}});
  const registry::Check silence{.node = "a", .id = "_server_health", .service_id = "consul"};
  put(silence);
  loop.run_for(seconds(10));
  erase(key_of(silence));
  loop.run_for(seconds(60));
  EXPECT_EQ(check("a", "c")->status, Status::Passing);
  put(silence);
  loop.run_for(seconds(21));
  EXPECT_EQ(check("a", "c")->status, Status::Warning);
}

TEST_F(Reaping, SilentTtlCheckFailsEndsItsSessionAndLeavesAlsoAtTheQuota) {
  add_instance(Status::Passing, seconds(5));
  lock("c");
  reach_quota();
  expire(kBeat);
  EXPECT_EQ(check("a", "c")->output, "TTL expired");
  EXPECT_THAT(logged.lines, ::testing::ElementsAre(HasSubstr("is now critical, was passing: TTL expired")));
  EXPECT_FALSE(locked() || view().session("s"));
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(5));
}

TEST_F(Reaping, BelowLevel5TheDutyWaitsForTheEndOfTheAlarm) {
  add_instance(Status::Passing);
  reach_quota(4);
  expire(kBeat);
  loop.run_for(seconds(5));
  EXPECT_EQ(check("a", "c")->status, Status::Passing);
  apply(store::AlarmChange{.kind = store::AlarmKind::NoSpace, .active = false});
  loop.run_for(seconds(1));
  EXPECT_EQ(check("a", "c")->status, Status::Critical);
}

TEST_F(Reaping, CheckThatHasNeverPassedGetsAtLeastAMinute) {
  add_instance(Status::Critical, seconds(5));
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(60));
  add_instance(Status::Critical, seconds(90));
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(90));
}

TEST_F(Reaping, CheckThatHasPassedKeepsItsTimeAfterARestartButNotAfterItsDeletion) {
  add_instance(Status::Passing, seconds(5));
  expire(kBeat);
  add_instance(Status::Critical, seconds(5));
  rebuild_view();
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(5));
  add_instance(Status::Critical, seconds(5));
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(60));
}

TEST_F(Reaping, StatusOfAnEtcdClientCountsAsHavingPassed) {
  put(registry::Service{.name = "web", .node = "a", .id = "w"});
  put("/witan/checks/a/c", R"({"service_id": "w", "deregister_after": "5s", "status": "passing"})");
  put("/witan/checks/a/c", R"({"service_id": "w", "deregister_after": "5s", "status": "critical"})");
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(5));
}

TEST_F(Reaping, RecoveryStartsTheTimeOfDeregistrationAgain) {
  add_instance(Status::Passing, seconds(5));
  expire(kBeat);
  loop.run_for(seconds(4));
  add_instance(Status::Passing, seconds(5));
  expire(kBeat);
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(5));
}

TEST_F(Reaping, AgentThatReturnsWithinItsGraceKeepsItsSessions) {
  announce_agent();
  lock("serfHealth");
  expire(kAgentBeat);
  loop.run_for(seconds(3));
  ASSERT_TRUE(write([](Draft& draft) { draft.put(kAgentBeat, "", seconds(10)); }));
  loop.run_for(seconds(60));
  EXPECT_EQ(check("a", "serfHealth")->status, Status::Passing);
  EXPECT_TRUE(locked());
}

TEST_F(Reaping, SilentAgentFailsAndItsNodeIsDeletedAfterThreeDays) {
  announce_agent();
  add_instance(Status::Passing);
  lock("serfHealth");
  reach_quota();
  expire(kAgentBeat);
  EXPECT_EQ(lifetime_of(session_key("s")), seconds(4));
  EXPECT_EQ(check("a", "serfHealth")->output, "Agent not live or unreachable");
  EXPECT_FALSE(locked());
  EXPECT_EQ(lifetime_of("/witan/services/web/a/w"), seconds(72 * 3600));
  loop.run();
  EXPECT_FALSE(view().catalog().node("a"));
  EXPECT_THAT(logged.lines, Contains(HasSubstr("the agent is silent")));
}

TEST_F(Reaping, FollowerActsIfTheLeaderDoesNot) {
  client.set_view({.leader = MemberId(8)});
  put("/witan/lock-delays/consul/l", "1s");
  EXPECT_EQ(lifetime_of("/witan/lock-delays/consul/l"), seconds(6));
}

TEST_F(Reaping, AttributesOfADeletedEntryAreDeleted) {
  lock("serfHealth");
  erase("/consul/l");
  EXPECT_FALSE(view().find("/witan/kv/consul/l"));
}

}  // namespace
}  // namespace witan::discovery::reaper_test
