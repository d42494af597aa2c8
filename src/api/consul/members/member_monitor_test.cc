#include "api/consul/members/member_monitor.h"

#include <utility>

#include <gtest/gtest.h>

#include "api/consul/members/changes.h"
#include "api/consul/members/failure.h"
#include "api/consul/testing/test_member.h"

namespace witan::api::consul {
namespace {

// The leader n1 of three members, which hears n2 and n3.
struct LeaderOfThree : testing::TestMember {
  explicit LeaderOfThree(bool own_node = true) : TestMember({.always_store_settings = own_node, .own_node = own_node}) {
    std::vector<node::MemberInfo> members = client.members_now;
    members.push_back({.id = MemberId(8), .name = "n2", .peer_urls = {"http://127.0.0.2:2380"}});
    members.push_back({.id = MemberId(9), .name = "n3", .peer_urls = {"http://127.0.0.3:2380"}});
    client.set_members(std::move(members));
    client.clocks_now.members = {{.id = MemberId(8)}, {.id = MemberId(9)}};
    loop.run_for(seconds(1));
  }

  void hear_n3(bool heard) { client.clocks_now.members[1].heard_ago = seconds(heard ? 0 : 1000); }
  void begin_term() {
    node::View view = client.view();
    ++view.term;
    client.set_view(view);
  }
  void set_leading(bool leads) {
    node::View view = client.view();
    view.is_leader = leads;
    view.leader = MemberId(leads ? 7 : 8);
    client.set_view(view);
  }
  void remove_n3() { client.set_members({client.members_now[0], client.members_now[1]}); }
  bool has_node(std::string_view name) { return server.live_view().view().catalog().node(name) != nullptr; }
  bool n3_has_failed() { return has_failed(server.live_view().view(), "n3"); }
  Result<Reply> join(std::string name, std::string address, std::string former = "0") {
    Result<Reply> result = fail(Code::Timeout, "no reply");
    join_server({.target = {.parameters = {{"name", std::move(name)},
                                           {"address", std::move(address)},
                                           {"former", std::move(former)}}}},
                server.context(), [&](Result<Reply> reply) { result = std::move(reply); });
    loop.run();
    return result;
  }
};

TEST(MemberMonitor, SilentMemberLeavesTheServiceAndItsSessionsStay) {
  LeaderOfThree leader;
  const std::string session = leader.session(R"({"Node":"n3","TTL":"24h"})");
  leader.hear_n3(false);
  leader.loop.run_for(seconds(7));
  EXPECT_FALSE(leader.n3_has_failed());
  leader.loop.run_for(seconds(60));
  EXPECT_FALSE(leader.call("GET health/service/consul?passing").body().contains("n3"));
  EXPECT_TRUE(leader.server.live_view().view().session(session));
  EXPECT_TRUE(leader.client.calls.empty()) << "no member is removed";
  leader.hear_n3(true);
  leader.loop.run_for(seconds(2));
  EXPECT_TRUE(leader.call("GET health/service/consul?passing").body().contains("n3"));
}

TEST(MemberMonitor, NewLeaderCountsSilenceAgainAndKeepsAFailure) {
  LeaderOfThree leader;
  leader.loop.run_for(seconds(60));
  leader.begin_term();
  leader.hear_n3(false);
  leader.loop.run_for(seconds(9));
  EXPECT_FALSE(leader.n3_has_failed());
  leader.loop.run_for(seconds(3));
  EXPECT_TRUE(leader.n3_has_failed());
  leader.begin_term();
  leader.loop.run_for(seconds(3));
  EXPECT_TRUE(leader.n3_has_failed());
  leader.client.set_members({leader.client.members_now.front()});
  leader.loop.run_for(seconds(2));
  EXPECT_FALSE(leader.server.live_view().view().catalog().node("n3"));
}

TEST(MemberMonitor, StalledLeaderCountsSilenceAgain) {
  const std::vector<node::MemberInfo> members = {{.id = MemberId(1)}, {.id = MemberId(2)}};
  const node::View view{.term = 1, .is_leader = true};
  Contacts contacts(MemberId(1));
  for (int second = 1; second <= 6; ++second) contacts.update(Instant{} + seconds(second), view, members, {});
  EXPECT_EQ(contacts.list()[1].silence, seconds(5));
  contacts.update(Instant{} + seconds(60), view, members, {});
  EXPECT_EQ(contacts.list()[1].silence, seconds(0));
}

TEST(MemberMonitor, UnusedRegistryGetsNoKey) {
  LeaderOfThree leader(/*own_node=*/false);
  leader.put("/other", "1");
  const store::Revision before = leader.client.store().revision();
  leader.hear_n3(false);
  leader.loop.run_for(seconds(60));
  EXPECT_EQ(leader.client.store().revision(), before);
  leader.call("PUT kv/a", "1");
  leader.loop.run_for(seconds(2));
  EXPECT_TRUE(leader.n3_has_failed());
}

TEST(MemberMonitor, HealthIs429WhileAMemberIsNotHeard) {
  LeaderOfThree leader;
  EXPECT_TRUE(
      leader.call("GET operator/autopilot/health").body().starts_with(R"({"Healthy":true,"FailureTolerance":1)"));
  leader.hear_n3(false);
  const testing::Exchange health = leader.call("GET operator/autopilot/health");
  EXPECT_EQ(health.status(), 429);
  EXPECT_TRUE(health.body().starts_with(R"({"Healthy":false,"FailureTolerance":0)"));
}

TEST(MemberChanges, EmptyServerReplacesOnlyASilentMember) {
  for (const auto& [name, address] : {std::pair("N3", "127.0.0.9:1"), std::pair("n9", "127.0.0.3:2380")}) {
    LeaderOfThree leader;
    leader.loop.run_for(seconds(60));
    EXPECT_FALSE(leader.join(name, address));
    EXPECT_TRUE(leader.client.calls.empty());
    leader.hear_n3(false);
    EXPECT_FALSE(leader.join(name, address));
    EXPECT_TRUE(leader.join(name, address));
    ASSERT_EQ(leader.client.members_now.size(), 3);
    EXPECT_TRUE(leader.client.members_now.back().is_learner);
    EXPECT_NE(leader.client.members_now.back().id, MemberId(9));
    EXPECT_FALSE(leader.join("n4", "127.0.0.4:1")) << "one server joins at a time";
  }
}

TEST(Departures, RemovedServerLosesItsServicesAndSessionsOnlyUnderConsulAgent) {
  for (const bool own_node : {true, false}) {
    LeaderOfThree leader(own_node);
    leader.put("/witan/services/web/n3/web", "{}");
    const std::string session = leader.session(R"({"Node":"n3","TTL":"24h"})");
    leader.remove_n3();
    leader.loop.run_for(seconds(2));
    EXPECT_EQ(leader.has_node("n3"), !own_node);
    EXPECT_EQ(leader.server.live_view().view().session(session) != nullptr, !own_node);
    leader.put("/witan/services/web/n3/web", "{}");
    leader.loop.run_for(seconds(5));
    EXPECT_TRUE(leader.has_node("n3")) << "a later node of the same name stays";
  }
}

TEST(Departures, NextLeaderEndsTheSessionsOfARemovedServer) {
  LeaderOfThree member;
  const std::string session = member.session(R"({"Node":"n3","TTL":"24h"})");
  member.set_leading(false);
  member.remove_n3();
  member.loop.run_for(seconds(5));
  EXPECT_TRUE(member.server.live_view().view().session(session));
  member.set_leading(true);
  member.loop.run_for(seconds(2));
  EXPECT_FALSE(member.server.live_view().view().session(session));
}

TEST(Departures, CheckOfASilentServerShowsARemovalFromBeforeTheRestart) {
  LeaderOfThree leader;
  leader.put("/witan/services/web/external/web", "{}");
  leader.put("/witan/services/web/old/web", "{}");
  leader.put("/witan/checks/old/_server_health",
             R"({"id":"_server_health","service_id":"consul","status":"critical"})");
  leader.loop.run_for(seconds(2));
  EXPECT_FALSE(leader.has_node("old"));
  EXPECT_TRUE(leader.has_node("external"));
}

TEST(MemberChanges, OnlyAReplacedServerJoinsAsASpareAndASpareBlocksNoJoin) {
  for (const std::string former : {"ab", "cd", "0"}) {
    LeaderOfThree leader;
    leader.client.members_now[1].predecessors = {MemberId(0xab)};
    leader.client.members_now[2].is_learner = leader.client.members_now[2].is_spare = true;
    const Result<Reply> reply = leader.join("n4", "127.0.0.4:1", former);
    ASSERT_TRUE(reply);
    EXPECT_EQ(reply->head, former == "ab" ? "spare" : "");
  }
}

TEST(MemberChanges, SharedClusterRefusesThem) {
  LeaderOfThree leader(/*own_node=*/false);
  EXPECT_EQ(leader.join("n4", "127.0.0.4:1")->status, 403);
  for (const char* request :
       {"DELETE operator/raft/peer?address=127.0.0.3:2380", "PUT agent/leave", "PUT agent/force-leave/n3"}) {
    EXPECT_EQ(leader.call(request).status(), 403) << request;
  }
  EXPECT_TRUE(leader.client.calls.empty());
}

TEST(MemberChanges, ServerCannotJoinWithTheNameOfALiveAgent) {
  LeaderOfThree leader;
  leader.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"passing"})");
  EXPECT_FALSE(leader.join("a", "127.0.0.4:2380"));
  EXPECT_TRUE(leader.client.calls.empty());
  leader.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"critical"})");
  EXPECT_TRUE(leader.join("a", "127.0.0.4:2380"));
}

TEST(MemberChanges, ServerStaysIfItsLeaveWouldCostTheMajority) {
  LeaderOfThree leader;
  bool ended = false;
  leader.server.context().process.leave = [&](auto) { ended = true; };
  leader.hear_n3(false);
  EXPECT_TRUE(leader.call("PUT agent/leave").body().contains("has not left"));
  leader.loop.run_for(seconds(10));
  EXPECT_FALSE(ended);
}

TEST(MemberChanges, ForceLeaveDeletesOnlyAFailedAgent) {
  LeaderOfThree leader(/*own_node=*/false);
  leader.put("/witan/services/web/a/web", "{}");
  leader.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"passing"})");
  EXPECT_EQ(leader.call("PUT agent/force-leave/a").status(), 200);
  EXPECT_TRUE(leader.server.live_view().view().catalog().node("a"));
  leader.put("/witan/checks/a/serfhealth", R"({"id":"serfHealth","origin":"agent","status":"critical"})");
  EXPECT_EQ(leader.call("PUT agent/force-leave/a").status(), 200);
  EXPECT_FALSE(leader.server.live_view().view().catalog().node("a"));
  EXPECT_EQ(leader.call("PUT agent/force-leave/a").body(), "agent: No node found with name 'a'");
}

TEST(MemberChanges, ForceLeaveRemovesOnlyASilentServer) {
  LeaderOfThree leader;
  leader.put("/witan/services/web/n3/web", "{}");
  for (const bool heard : {true, false}) {
    leader.hear_n3(heard);
    const testing::Exchange exchange = leader.send("PUT agent/force-leave/n3");
    leader.loop.run_for(seconds(5));
    EXPECT_EQ(exchange.status(), 200);
    EXPECT_EQ(leader.client.members_now.size(), heard ? 3 : 2);
    EXPECT_EQ(leader.server.live_view().view().catalog().service("n3", "web") != nullptr, heard);
  }
}

TEST(MemberChanges, RefusedRemovalOfTheLeaderKeepsItsNode) {
  LeaderOfThree leader;
  leader.put("/witan/services/web/n1/web", "{}");
  leader.hear_n3(false);
  EXPECT_EQ(leader.call("DELETE operator/raft/peer?address=127.0.0.1:2380").status(), 500);
  EXPECT_TRUE(leader.server.live_view().view().catalog().service("n1", "web"));
  EXPECT_TRUE(leader.client.calls.empty());
}

TEST(MemberChanges, RemovalOfAPeerNeedsOneKnownIdOrAddress) {
  LeaderOfThree leader;
  EXPECT_EQ(leader.call("DELETE operator/raft/peer").status(), 400);
  EXPECT_EQ(leader.call("DELETE operator/raft/peer?id=1&address=a:1").status(), 400);
  EXPECT_EQ(leader.call("DELETE operator/raft/peer?id=1").body(), R"(id "1" was not found in the Raft configuration)");
  EXPECT_EQ(leader.call("DELETE operator/raft/peer?id=" + uuid_text(0xc1, 9)).status(), 200);
  EXPECT_EQ(leader.call("DELETE operator/raft/peer?address=127.0.0.2:2380").status(), 200);
  EXPECT_EQ(leader.client.members_now.size(), 1);
}

}  // namespace
}  // namespace witan::api::consul
