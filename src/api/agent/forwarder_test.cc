#include <gtest/gtest.h>

#include "api/agent/testing/test_agent.h"

namespace witan::agent {
namespace {

struct Forwarding : ::testing::Test, testing::TestAgent {};

TEST_F(Forwarding, AnswerHasTheHeadersOfTheMember) {
  EXPECT_EQ(call("PUT kv/a", "1").body, "true");
  const wire::Http1Answer answer = call("GET kv/a?raw");
  EXPECT_EQ(answer.body, "1");
  EXPECT_EQ(answer.header("x-consul-index"), call_member("GET kv/a?raw").header("x-consul-index"));
  EXPECT_EQ(call("GET kv/b").status, 404);
}

TEST_F(Forwarding, SessionBelongsToTheNodeOfTheAgent) {
  ASSERT_EQ(call("PUT session/create").status, 200);
  EXPECT_TRUE(call_member("GET session/list").body.contains(R"("Node":"a1")"));
}

TEST_F(Forwarding, ClientCannotNameANodeOrCallAnInternalRoute) {
  ASSERT_EQ(await(send(*member, "PUT session/create", "", "X-Witan-Node: a1\r\n")).status, 200);
  ASSERT_EQ(call("PUT session/create", "", "X-Witan-Node: other\r\n").status, 200);
  EXPECT_EQ(call("GET session/node/other").body, "[]");
  EXPECT_NE(call("GET session/node/n1").body, "[]");
  EXPECT_EQ(call_member("PUT internal/agent/leave").status, 403);
  EXPECT_EQ(call("PUT internal/agent/leave").status, 403);
}

TEST_F(Forwarding, BlockedQueryMovesToAMemberThatWasLearned) {
  call("PUT kv/a", "1");
  const std::string index(call("GET kv/a").header("x-consul-index"));
  const auto blocked = send(*agent, "GET kv/a?raw&index=" + index);
  loop.run_for(seconds(30));
  kill_port("m.1");
  loop.run_for(seconds(30));
  EXPECT_EQ(blocked.answer().status, 0);
  call_member("PUT kv/a", "2");
  EXPECT_EQ(await(blocked).body, "2");
}

TEST_F(Forwarding, MovedQueryKeepsItsDeadline) {
  call("PUT kv/a", "1");
  const auto blocked =
      send(*agent, "GET kv/a?wait=20s&index=" + std::string(call("GET kv/a").header("x-consul-index")));
  loop.run_for(seconds(15));
  kill_port("m.1");
  loop.run_for(milliseconds(4900));
  EXPECT_EQ(blocked.answer().status, 0);
  loop.run_for(seconds(1));
  EXPECT_EQ(blocked.answer().status, 200);
}

TEST_F(Forwarding, WriteWithUnknownOutcomeIsNotRepeated) {
  const auto write = send(*agent, "PUT session/create");
  ASSERT_TRUE(loop.run_until([&] { return !member->live_view().view().sessions().empty(); }));
  kill_port("m.1");
  const wire::Http1Answer answer = await(write);
  EXPECT_EQ(answer.status, 500);
  EXPECT_TRUE(answer.body.contains("may have been applied"));
  loop.run_for(seconds(20));
  EXPECT_EQ(member->live_view().view().sessions().size(), 1);
}

TEST_F(Forwarding, WriteThatWasNotAppliedIsSentAgain) {
  client.next_outcome = node::NotApplied{node::Refusal::NoLeader};
  EXPECT_EQ(call("PUT kv/a", "1").body, "true");
  kill_port("m.1");
  loop.run_for(milliseconds(10));
  EXPECT_EQ(call("PUT kv/a", "2").body, "true");
}

TEST_F(Forwarding, RenewalOfASessionIsRepeated) {
  const std::string id = wire::JsonDocument(call("PUT session/create", R"({"TTL":"10s"})").body).root()["ID"].text();
  const auto renewal = send(*agent, "PUT session/renew/" + id);
  kill_port("m.1");
  EXPECT_EQ(await(renewal).status, 200);
}

TEST_F(Forwarding, OnlyStaleAndCachedReadsGetTheLastAnswerAlsoAfterARestart) {
  call("PUT kv/a", "1");
  call("PUT kv/secret", "hidden");
  call("GET kv/a?raw&stale");
  call("GET kv/secret?raw");
  const std::string nodes = call("GET catalog/nodes").body;
  kill_members();
  ASSERT_TRUE(start());

  const wire::Http1Answer stale = call("GET kv/a?stale&raw");
  EXPECT_EQ(stale.body, "1");
  EXPECT_EQ(stale.header("x-consul-knownleader"), "false");
  EXPECT_GT(std::stoi(std::string(stale.header("x-consul-lastcontact"))), 4000);
  EXPECT_EQ(call("GET catalog/nodes?cached").body, nodes);
  EXPECT_TRUE(call("GET kv/a?raw").body.starts_with("No known Consul servers"));
  EXPECT_EQ(call("GET kv/secret?raw&stale").status, 500);
  EXPECT_FALSE(disk.bytes("/a/agent-answers").contains("hidden"));
}

TEST_F(Forwarding, ClientLimitsTheAgeOfTheLastAnswer) {
  call("GET catalog/nodes");
  kill_members();
  EXPECT_EQ(call("GET catalog/nodes?max_stale=1h").status, 200);
  EXPECT_EQ(call("GET catalog/nodes?max_stale=1s").status, 500);
  EXPECT_EQ(call("GET catalog/nodes?cached", "", "Cache-Control: max-age=1\r\n").status, 500);
  EXPECT_EQ(call("GET catalog/nodes?cached", "", "Cache-Control: max-age=1, stale-if-error=600\r\n").status, 200);
}

TEST_F(Forwarding, StaleBlockedQueryOutlastsAnOutage) {
  call("PUT kv/a", "1");
  const std::string index(call("GET kv/a?raw&stale").header("x-consul-index"));
  const auto patient = send(*agent, "GET kv/a?raw&stale&index=" + index);
  const auto brief = send(*agent, "GET kv/a?raw&stale&wait=30s&index=" + index);
  kill_members();
  loop.run_for(seconds(20));
  EXPECT_EQ(brief.answer().status, 0);
  EXPECT_EQ(await(brief).header("x-consul-index"), index);
  call_member("PUT kv/a", "2");
  open_port("m.2");
  EXPECT_EQ(await(patient).body, "2");
}

TEST_F(Forwarding, SilentMemberDelaysAStaleReadByASecond) {
  call("GET catalog/nodes");
  network.freeze(true);
  const Instant before = loop.now();
  EXPECT_EQ(call("GET catalog/nodes?stale").status, 200);
  EXPECT_LE(loop.now() - before, seconds(1));
}

TEST_F(Forwarding, WriteThatWaitsForAMemberIsDroppedWhenItsClientLeaves) {  // core P6
  kill_members();
  const auto early = send(*agent, "PUT kv/early", "1");
  const auto late = send(*agent, "PUT kv/late", "1");
  const auto patient = send(*agent, "PUT kv/patient", "1");
  loop.run_for(milliseconds(50));
  early.wire->handler->on_input_ended();
  loop.run_for(milliseconds(100));
  late.wire->handler->on_input_ended();
  open_port("m.1");
  EXPECT_EQ(await(patient).body, "true");
  loop.run_for(seconds(10));
  EXPECT_EQ(early.answer().status, 500);
  EXPECT_EQ(call("GET kv/?keys").body, R"(["patient"])");
}

TEST_F(Forwarding, HalfClosedClientGetsTheAnswerToItsWrite) {
  const auto write = send(*agent, "PUT kv/a", "1");
  write.wire->handler->on_input_ended();
  EXPECT_EQ(await(write).body, "true");
}

}  // namespace
}  // namespace witan::agent
