#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing {
namespace {

using ::testing::HasSubstr;

TEST(BlockingQuery, OnlyAChangeOfItsDataWakesIt) {
  TestMember member;
  const Exchange key = member.call("GET kv/a/b?index=1");
  const Exchange tree = member.call("GET kv/a/?recurse&index=1");
  const Exchange health = member.call("GET health/service/web?index=1");
  member.put("/other", "1");
  member.put("/witan/services/db/n/1", "{}");
  member.put("/consul/a/c", "1");
  EXPECT_EQ(tree.index(), 4);
  EXPECT_EQ(key.status() + health.status(), 0u);
  member.put("/witan/services/web/n/2", "{}");
  EXPECT_EQ(health.index(), 5);
  EXPECT_EQ(key.status(), 0u);
}

TEST(BlockingQuery, TimeoutRepeatsTheIndexOfTheRequest) {
  TestMember member;
  const Exchange query = member.call("GET catalog/services?index=1&wait=1h");
  member.put("/other", "1");
  member.loop.run_for(seconds(599));
  EXPECT_EQ(query.status(), 0u);
  member.loop.run_for(seconds(39));
  EXPECT_EQ(query.index(), 1);
}

TEST(BlockingQuery, DeletionBeforeTheRequestIsReportedAlsoAfterItWasForgotten) {
  TestMember member({.max_topics = 4});
  member.put("/consul/a", "1");
  member.erase("/consul/a");
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(member.call("GET kv/a?index=2").status(), 404u);
    member.put(fmt::format("/consul/b{}", i), "1");
  }
}

TEST(BlockingQuery, IndexFromBeforeARestoreIsAnsweredAtOnce) {
  EXPECT_EQ(TestMember().call("GET catalog/nodes?index=1000&stale").index(), 1);
}

TEST(BlockingQuery, OldViewAnswersDuringARebuildAndNoWakeUpIsLost) {
  TestMember member;
  member.put("/consul/a", "old");
  const Exchange waiting = member.call("GET kv/?keys&index=2");
  member.client.reads_are_long = true;
  member.client.begin_gap();
  member.put("/consul/a", "new");
  member.client.end_gap();
  const Exchange current = member.call("GET kv/a?raw");
  EXPECT_EQ(member.call("GET kv/a?raw&stale").body(), "old");
  member.put("/consul/b", "later");
  member.client.finish_reads();
  member.loop.run();
  EXPECT_EQ(current.body(), "new");
  EXPECT_GE(waiting.index(), 3);
  EXPECT_EQ(member.call("GET kv/b?raw&stale").body(), "later");
}

TEST(BlockingQuery, MemberWithoutALeaderDoesNotClaimThatNothingChanged) {
  TestMember member;
  const Exchange query = member.call("GET kv/a?index=1&wait=1s");
  member.client.next_refusal = node::NotApplied{node::Refusal::NoLeader};
  member.loop.run_for(seconds(2));
  EXPECT_EQ(query.body(), "No cluster leader");
}

TEST(BlockingQuery, EndOfInputAndStopEndTheWait) {
  TestMember member;
  const Exchange leaving = member.call("GET kv/a?index=1");
  const Exchange staying = member.call("GET kv/a?index=1");
  leaving.wire->handler->on_input_ended();
  member.loop.run();
  EXPECT_EQ(leaving.status() + staying.status(), 404u);
  member.server.stop([] {});
  member.loop.run();
  EXPECT_EQ(staying.status(), 404u);
}

TEST(BlockingQuery, UnreadAnswersAreSharedAndBounded) {
  TestMember member({.memory = env::MemoryBudget(4 << 20)});
  member.put("/consul/big", std::string(500'000, 'x'));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(member.call("GET kv/big?raw").status(), 200u);
  std::vector<Exchange> distinct;
  for (int i = 0; i < 10; ++i) distinct.push_back(member.call(fmt::format("GET kv/big?raw&x={}", i)));
  EXPECT_THAT(distinct.back().body(), HasSubstr("too much memory"));
  EXPECT_EQ(member.call("GET catalog/nodes").status(), 200u);
  for (const Exchange& one : distinct) one.wire->handler->on_closed("");
  EXPECT_EQ(member.call("GET kv/big?raw&x=9").status(), 200u);
}

TEST(BlockingQuery, LongAnswerShowsOneRevisionWhileOthersAreServed) {
  TestMember member;
  for (int i = 0; i < 5000; ++i) member.put(fmt::format("/consul/k{}", i), "");
  const Exchange all = member.send("GET kv/?keys&stale");
  const Exchange other = member.send("GET kv/k1?stale");
  EXPECT_EQ(other.status(), 0u) << "this turn has collected enough rows";
  member.loop.run_until([&] { return other.status() == 200; });
  EXPECT_EQ(all.status(), 0u);
  member.erase("/consul/k999");
  EXPECT_EQ(all.index(), 5001);
  EXPECT_TRUE(all.body().ends_with("\"k999\"]"));
  EXPECT_TRUE(member.call("GET kv/?keys").body().ends_with("\"k998\"]"));
}

TEST(BlockingQuery, OtherRequestsAreServedWhileAChangeIsDelivered) {
  TestMember member;
  std::vector<Exchange> blocked(500);
  for (Exchange& one : blocked) one = member.call("GET kv/a?raw&index=1");
  member.client.apply(store::Put{.key = "/consul/a", .value = "new"});
  member.loop.run_until([&] { return blocked.front().status() == 200; });
  EXPECT_EQ(member.send("GET kv/b?stale").status(), 404u);
  EXPECT_LT(std::ranges::count(blocked, 200u, &Exchange::status), 100);
  blocked.back().wire->handler->on_closed("");
  blocked.pop_back();
  member.loop.run();
  for (const Exchange& one : blocked) EXPECT_EQ(one.body(), "new");
}

// A request, and a text that only the last row of its answer has.
class LongList : public ::testing::TestWithParam<std::pair<std::string_view, std::string_view>> {};

TEST_P(LongList, ShowsItsRevisionAlthoughUnreadRowsChange) {
  constexpr int kRows = 600;
  const auto keys_of = [](int i) {
    return std::vector<std::pair<std::string, std::string>>{
        {fmt::format("/consul/k{:03}/x", i), "1"},
        {fmt::format("/witan/kv/consul/k{:03}/x", i), fmt::format(R"({{"flags":7{}}})", i)},
        {fmt::format("/witan/nodes/m{:03}", i), R"({"address":"10.0.0.1"})"},
        {fmt::format("/witan/services/web/m{:03}/w", i), "{}"},
        {fmt::format("/witan/services/x{0:03}/m000/x{0:03}", i), "{}"},
        {fmt::format("/witan/checks/m{:03}/c", i), R"({"service_id":"w"})"},
        {fmt::format("/witan/checks/m{:03}/d", i), R"({"service_id":"w"})"},
        {fmt::format("/witan/sessions/s{:03}", i), R"({"node":"m000"})"}};
  };
  TestMember member;
  for (int i = 0; i < kRows; ++i) {
    for (const auto& [key, value] : keys_of(i)) member.put(key, value);
  }
  const auto [path, last] = GetParam();
  const Exchange calm = member.call(fmt::format("GET {}&stale", path));
  EXPECT_THAT(calm.body(), HasSubstr(last));
  const Exchange disturbed = member.send(fmt::format("GET {}&stale&uncached", path));
  ASSERT_EQ(disturbed.status(), 0u);
  for (const auto& [key, value] : keys_of(kRows - 1))
    member.client.apply(store::DeleteRange{{.begin = key, .single = true}});
  member.loop.run_until([&] { return member.server.live_view().view().revision().value > calm.index(); });
  EXPECT_EQ(disturbed.status(), 0u) << "the view changes before the answer is complete";
  member.loop.run();
  EXPECT_EQ(disturbed.index(), calm.index());
  EXPECT_EQ(disturbed.body(), calm.body());
  EXPECT_THAT(member.call(fmt::format("GET {}", path)).body(), ::testing::Not(HasSubstr(last)));
}

INSTANTIATE_TEST_SUITE_P(Routes, LongList,
                         ::testing::ValuesIn(std::vector<LongList::ParamType>{
                             {"kv/?recurse", "7599"},
                             {"kv/?keys&separator=/", "k599/"},
                             {"catalog/nodes?", "m599"},
                             {"catalog/services?", "x599"},
                             {"catalog/service/web?", "m599"},
                             {"catalog/node/m000?", "x599"},
                             {"health/service/web?", "m599"},
                             {"health/checks/web?", R"("m599","CheckID":"d")"},
                             {"health/state/any?", "m599"},
                             {"session/list?", "s599"}}));

}  // namespace
}  // namespace witan::api::consul::testing
