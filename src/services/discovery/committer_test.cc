// Tests of Draft and Committer.
#include "services/discovery/committer.h"

#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::discovery::committer_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::TestRegistry;

std::string value_of(const TestRegistry& t, std::string_view key) {
  const Cell cell = cell_of(t.view().find(key));
  return cell ? std::string(cell.value.view()) : "missing";
}

// Applies `other` between the first run of the plan and its commit. Returns the number of runs.
int attempts_beside(TestRegistry& t, const store::Body& other, Function<void(Draft&)> plan) {
  int attempts = 0;
  EXPECT_TRUE(t.write([&](Draft& draft) {
    plan(draft);
    draft.put("/consul/result", "v");
    if (++attempts == 1) t.client.apply(other);
  }));
  return attempts;
}

TEST(Draft, ReadsSeeItsOwnWrites) {
  TestRegistry t;
  for (const char* key : {"/consul/a/1", "/consul/a/2", "/consul/b/1"}) t.put(key, "old");
  ASSERT_TRUE(t.write([](Draft& draft) {
    draft.erase("/consul/a/1");
    draft.put("/consul/a/0", "new");
    draft.erase_prefix("/consul/b/");
    draft.put("/consul/b/2", "new");
    EXPECT_THAT(draft.list("/consul/"), ElementsAre("/consul/a/0", "/consul/a/2", "/consul/b/2"));
    EXPECT_EQ(draft.get("/consul/a/0").created, kPendingRevision);
    EXPECT_FALSE(draft.get("/consul/b/1"));
  }));
  EXPECT_EQ(value_of(t, "/consul/b/1") + value_of(t, "/consul/b/2"), "missingnew");
}

TEST(Draft, ConflictsExactlyWithChangesOfWhatItHasRead) {
  TestRegistry t;
  t.put("/consul/t/old", "v");
  const auto get = [](Draft& draft) { draft.get("/consul/a"); };
  const auto list = [](Draft& draft) { draft.list("/consul/t/"); };
  EXPECT_EQ(attempts_beside(t, store::Put{.key = "/consul/a"}, get), 2);
  EXPECT_EQ(attempts_beside(t, store::Put{.key = "/consul/result"}, get), 1);
  EXPECT_EQ(attempts_beside(t, store::Put{.key = "/consul/t/new"}, list), 2);
  EXPECT_EQ(attempts_beside(t, store::DeleteRange{{.begin = "/consul/t/old", .single = true}}, list), 2);
  EXPECT_EQ(attempts_beside(t, store::Put{.key = "/consul/u"}, list), 1);
}

TEST(Draft, UpdateKeepsTheLeaseAndAnEqualValueKeepsTheRevision) {
  TestRegistry t;
  ASSERT_TRUE(t.write([](Draft& draft) { draft.put("/consul/a", "1", seconds(5)); }));
  ASSERT_TRUE(t.write([](Draft& draft) { draft.update("/consul/a", "2"); }));
  const store::Revision before = t.view().revision();
  ASSERT_TRUE(t.write([](Draft& draft) { draft.put_if_different("/consul/a", "2"); }));
  EXPECT_EQ(t.view().revision(), before);
  t.expire("/consul/a");
  EXPECT_EQ(value_of(t, "/consul/a"), "missing");
}

TEST(Committer, PlanWithoutWritesOrWithAnErrorLogsNothing) {
  TestRegistry t;
  EXPECT_TRUE(t.write([](Draft& draft) { draft.get("/consul/a"); }));
  EXPECT_FALSE(t.commit([](Draft& draft) -> Result<> {
    draft.put("/consul/a", "v");
    return fail(Code::Invalid, "no");
  }));
  EXPECT_EQ(t.client.proposals, 0u);
}

TEST(Committer, RepeatsOnlyAWriteThatWasCertainlyNotApplied) {
  TestRegistry t;
  const auto put = [](Draft& draft) { draft.put("/consul/a", "v"); };
  t.client.next_outcome = node::Unknown{};
  EXPECT_EQ(t.write(put).error().code, Code::Unknown);
  EXPECT_EQ(t.client.proposals, 1u);
  t.client.next_outcome = node::NotApplied{node::Refusal::LeaderChanged};
  EXPECT_TRUE(t.write(put));
  EXPECT_EQ(value_of(t, "/consul/a"), "v");
}

TEST(Committer, LeavesNoLeaseOfALostAttemptOrOfAnErasedKey) {
  TestRegistry t;
  const auto plan = [](Draft& draft) {
    draft.get("/consul/a");
    draft.put("/consul/leased", "v", seconds(5));
  };
  ASSERT_EQ(attempts_beside(t, store::Put{.key = "/consul/a"}, plan), 2);
  EXPECT_EQ(t.client.store().usage().leases, 1u);
  ASSERT_TRUE(t.write([](Draft& draft) { draft.erase_with_lease("/consul/leased"); }));
  EXPECT_EQ(t.client.store().usage().leases, 0u);
}

TEST(Committer, RenewalOfAnEndedLeaseRunsThePlanAgain) {
  TestRegistry t;
  ASSERT_TRUE(t.write([](Draft& draft) { draft.put("/consul/a", "v", seconds(5)); }));
  std::vector<bool> renewed;
  attempts_beside(t, store::LeaseRevoke{cell_of(t.view().find("/consul/a")).lease},
                  [&](Draft& draft) { renewed.push_back(draft.renew("/consul/a")); });
  EXPECT_THAT(renewed, ElementsAre(true, false));
}

TEST(Committer, NoteIsLoggedOnceAndOnlyAfterACommit) {
  TestRegistry t;
  const auto plan = [](Draft& draft) {
    draft.update("/consul/a", "v");
    draft.note("done");
  };
  t.put("/consul/a", "old");
  t.client.next_outcome = node::NotApplied{node::Refusal::NoLeader};
  EXPECT_FALSE(t.write(plan));
  EXPECT_THAT(t.logged.lines, IsEmpty());
  ASSERT_EQ(attempts_beside(t, store::Put{.key = "/consul/a"}, plan), 2);
  EXPECT_THAT(t.logged.lines, ElementsAre("done"));
}

TEST(Committer, QuotaAdmitsADraftThatKeepsHealthFromLevel5On) {
  for (const uint32_t level : {4u, 5u}) {
    TestRegistry t;
    t.reach_quota(level);
    const Result<> result = t.write([](Draft& draft) {
      draft.put("/witan/heartbeats/a/b", "", seconds(5));
      draft.keep_health();
    });
    EXPECT_EQ(value_of(t, "/witan/heartbeats/a/b"), level == 5 ? "" : "missing");
    EXPECT_THAT(result ? "done" : result.error().message, HasSubstr(level == 5 ? "done" : "memory quota"));
  }
}

TEST(Committer, OtherPutDoesNotPassTheQuotaBesideAWriteOfHealth) {
  TestRegistry t;
  t.reach_quota();
  for (const bool blind : {false, true}) {
    EXPECT_FALSE(t.write([&](Draft& draft) {
      draft.keep_health([&] { draft.put("/consul/health", "v"); });
      blind ? draft.put_if_different("/consul/a", "v") : draft.put("/consul/a", "v");
    }));
  }
  EXPECT_EQ(t.client.store().usage().keys, 0u);
}

TEST(Committer, RefusalOfTheLevelIsReportedAsTheQuota) {
  TestRegistry t;
  t.reach_quota(4);
  const Result<> result = t.write([&](Draft& draft) {
    if (draft.at_quota()) t.client.next_outcome = node::NotApplied{node::Refusal::Other, "needs feature level 5"};
    draft.keep_health([&] { draft.put("/consul/a", "v"); });
  });
  EXPECT_THAT(result.error().message, ::testing::ContainsRegex("memory quota.*needs feature level 5"));
}

TEST(Committer, AbandonedPlanIsNotRetriedAndLeavesNoLease) {  // core P6
  // The client leaves before the transaction of the first attempt, or of the second one.
  for (const int last_attempt : {1, 2}) {
    TestRegistry t;
    std::optional<node::RequesterSource> source(std::in_place);
    const node::Requester requester = source->requester();
    int attempts = 0;
    EXPECT_FALSE(t.write([&](Draft& draft) {
      draft.author().requester = requester;
      draft.get("/consul/read");
      draft.put("/consul/result", "v", seconds(60));
      ++attempts;
      if (attempts == last_attempt) return t.loop.post([&] { source.reset(); });
      t.client.apply(store::Put{.key = "/consul/read", .value = "conflict"});
    }));
    EXPECT_EQ(attempts, last_attempt);
    EXPECT_EQ(value_of(t, "/consul/result"), "missing");
    EXPECT_THAT(t.client.store().leases(std::nullopt, SIZE_MAX), IsEmpty());
  }
}

}  // namespace
}  // namespace witan::discovery::committer_test
