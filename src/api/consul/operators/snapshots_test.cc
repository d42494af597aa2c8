#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/operators/restoration.h"
#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing {
namespace {

class ConsulSnapshot : public ::testing::Test {
 protected:
  std::string save() { return member.call("GET snapshot").body(); }
  void restore(const std::string& archive) { ASSERT_EQ(member.call("PUT snapshot", archive).body(), ""); }
  const View& view() { return member.server.live_view().view(); }
  std::string value_of(std::string_view key) {
    return view().find(key) ? std::string(view().find(key)->value.view()) : "missing";
  }
  Attributes attributes_of(std::string_view key) {
    return discovery::decode_attributes(value_of(below("/witan/kv/consul/", key)));
  }
  bool lock(const std::string& key, const std::string& session) {
    return member.call("PUT kv/" + key + "?acquire=" + session).body() == "true";
  }
  void put_leased(std::string_view key, std::string_view value) {
    member.client.apply(store::LeaseGrant{store::LeaseId(5), store::LeaseKind::Etcd, 600'000});
    member.client.apply(store::Put{.key = key, .value = value, .lease = store::LeaseId(5)});
    member.loop.run();
  }
  void fill(size_t count, std::string_view value) {
    for (size_t i = 0; i < count; ++i) member.put(fmt::format("/consul/{}", i), value);
  }

  TestMember member;
};

TEST_F(ConsulSnapshot, AnotherClusterGetsAllDataBelowItsOwnRoot) {
  const std::string session = member.session(R"({"TTL":"30s"})");
  member.call("PUT kv/a?flags=7&acquire=" + session, "one");
  member.call("PUT catalog/register", R"({"Node":"x","Address":"10.0.0.1"})");
  member.call("PUT agent/service/register", R"({"Name":"web","Check":{"TTL":"9s","Status":"passing"}})");
  member.put("/etcd/key", "1");
  put_leased("/consul/leased", "1");
  TestMember other({.kv_root = "/other/", .seed = 1});
  other.loop.run();
  ASSERT_EQ(other.call("PUT snapshot", save()).status(), 200U);
  EXPECT_EQ(other.call("GET kv/?keys").body(), R"(["a"])");
  EXPECT_THAT(other.call("GET kv/a").body(),
              ::testing::AllOf(::testing::HasSubstr(R"("Flags":7)"), ::testing::HasSubstr(session)));
  EXPECT_THAT(other.call("GET catalog/node/x").body(), ::testing::HasSubstr("10.0.0.1"));
  EXPECT_THAT(other.call("GET health/service/web?passing").body(), ::testing::HasSubstr("service:web"));
  EXPECT_FALSE(other.server.live_view().view().find("/etcd/key"));
  other.expire_leases();
  EXPECT_EQ(other.call("GET session/list").body(), "[]");
  EXPECT_EQ(other.call("GET health/service/web?passing").body(), "[]");
}

TEST_F(ConsulSnapshot, LaterChangesAreUndoneInSeveralTransactions) {
  fill(600, "old");
  const std::string archive = save();
  fill(2000, "new");
  member.erase("/consul/7");
  member.put("/consul/8", "old");
  member.call("PUT catalog/register", R"({"Node":"x","Address":"a","Service":{"Service":"s"},"Check":{"Name":"c"}})");
  member.session("{}");
  const store::Revision before = view().revision();
  restore(archive);
  EXPECT_EQ(view().keys().size(), 600U);
  for (const auto& [key, version] : view().keys()) {
    EXPECT_EQ(version->value.view(), "old");
    EXPECT_EQ(version->mod_revision > before, key.view() != "/consul/8");
  }
  EXPECT_GT(view().revision(), before + 6);
}

TEST_F(ConsulSnapshot, ChangesDuringTheSaveAreNotInIt) {
  fill(1000, "old");
  const Exchange saving = member.send("GET snapshot?stale");
  ASSERT_EQ(saving.status(), 0U);
  member.put("/consul/999", "new");
  restore(saving.body());
  EXPECT_EQ(value_of("/consul/999"), "old");
}

TEST_F(ConsulSnapshot, LivingOwnersKeepTheirKeys) {
  member.put("/witan/services/old/a/1", R"({"origin":"agent"})");
  member.put("/witan/services/web/a/2", "{}");
  member.put("/consul/a", "saved");
  const std::string archive = save();
  member.erase("/witan/services/old/a/1");
  member.erase("/witan/services/web/a/2");
  member.put("/witan/services/db/a/2", R"({"origin":"file:a"})");
  put_leased("/consul/a", "leased");
  put_leased("/witan/services/leased/a/3", "{}");
  restore(archive);
  EXPECT_EQ(member.call("GET catalog/services").body(), R"({"consul":[],"db":[],"leased":[]})");
  EXPECT_EQ(value_of("/consul/a"), "leased");
}

TEST_F(ConsulSnapshot, LockDoesNotPassToASecondHolder) {
  const std::string first = member.session(R"({"LockDelay":"1ms"})");
  ASSERT_TRUE(lock("moved", first) && lock("kept", first));
  member.call("PUT kv/free");
  const std::string archive = save();
  const std::string second = member.session(R"({"LockDelay":"1ms","TTL":"20s"})");
  member.call("PUT kv/moved?release=" + first);
  ASSERT_TRUE(lock("moved", second) && lock("free", second) && lock("new", second));
  for (int repetition = 0; repetition < 2; ++repetition) {
    restore(archive);
    EXPECT_EQ(attributes_of("kept").session, first);
    EXPECT_EQ(attributes_of("moved"), (Attributes{.lock_index = 2}));
  }
  EXPECT_FALSE(view().session(second));
  member.loop.run_for(seconds(39));
  for (const char* key : {"moved", "free", "new"}) EXPECT_FALSE(lock(key, first)) << key;
  member.loop.run_for(seconds(2));
  for (const char* key : {"moved", "free", "new"}) EXPECT_TRUE(lock(key, first)) << key;
}

TEST_F(ConsulSnapshot, OldStatusDoesNotReplaceAMeasuredOne) {
  member.call("PUT agent/check/register", R"({"Name":"c","TTL":"1h"})");
  const std::string archive = save();
  member.call("PUT agent/check/pass/c");
  restore(archive);
  EXPECT_EQ(member.call("GET health/state/critical").body(), "[]");
}

TEST_F(ConsulSnapshot, SessionOfAMissingAgentDoesNotHoldItsLockForever) {
  member.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"passing"})");
  ASSERT_TRUE(lock("k", member.session(R"({"Node":"a"})")));
  TestMember other({.seed = 1});
  ASSERT_EQ(other.call("PUT snapshot", save()).status(), 200U);
  EXPECT_EQ(other.call("PUT kv/k?acquire=" + other.session("{}")).body(), "true");
}

TEST_F(ConsulSnapshot, DamagedFileChangesNothing) {
  fill(3, "old");
  const std::string archive = save();
  fill(3, "new");
  const store::Revision before = view().revision();
  const Exchange refused = member.call("PUT snapshot", archive.substr(0, archive.size() - 1));
  EXPECT_EQ(refused.status(), 400U);
  EXPECT_THAT(refused.body(), ::testing::StartsWith("nothing was restored"));
  EXPECT_EQ(view().revision(), before);
}

TEST_F(ConsulSnapshot, LaterRestoreStopsAnEarlierOne) {
  fill(1000, "a");
  const std::string first = save();
  fill(1000, "b");
  const std::string second = save();
  fill(1000, "c");
  const Exchange earlier = member.send("PUT snapshot", first);
  restore(second);
  EXPECT_THAT(earlier.body(), ::testing::HasSubstr("stopped half-way"));
  EXPECT_EQ(value_of(kRestoreMark), "missing");
  for (const auto& [key, version] : view().keys()) EXPECT_EQ(version->value.view(), "b");
}

TEST_F(ConsulSnapshot, OnlyThisRouteTakesALargeBody) {
  const std::string body(size_t{3} << 20, 'x');
  EXPECT_EQ(member.call("PUT kv/a", body).status(), 413U);
  EXPECT_EQ(member.call("GET snapshot", body).status(), 413U);
  EXPECT_THAT(member.call("PUT snapshot?dc=dc1", body).body(), ::testing::HasSubstr("is no snapshot"));
}

}  // namespace
}  // namespace witan::api::consul::testing
