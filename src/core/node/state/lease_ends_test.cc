#include "core/node/state/lease_ends.h"

#include <optional>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "core/node/testing/test_client.h"

namespace witan::node {
namespace {

constexpr store::LeaseId kEnding(7);

// A lease with three keys has ended, and one key is deleted at once.
struct LeaseEndsTest : ::testing::Test {
  LeaseEndsTest() : store(store::Settings{.lease_keys_at_once = 1}) {
    subscribers.add(client.address());
    apply(store::LeaseGrant{.id = kEnding, .ttl_ms = 60'000});
    for (const std::string_view key : {"a", "b", "c"}) apply(store::Put{.key = key, .lease = kEnding});
    apply(store::LeaseRevoke{.id = kEnding});
    EXPECT_TRUE(store.is_ending(kEnding));
  }
  void apply(store::Body body) { store.apply(++index, store::Command{.header = {}, .body = std::move(body)}, false); }
  void hold() {
    ends.hold(kEnding, 0, [this](Outcome outcome) { answer = std::move(outcome); }, Done{});
  }

  env::testing::TestLoop loop;
  testing::TestClient client{0, loop};
  Subscribers subscribers{loop, 1 << 20};
  store::Store store;
  uint64_t index = 0;
  std::optional<Outcome> answer;
  std::vector<store::LeaseId> proposed;
  Function<void(bool)> appended;
  LeaseEnds ends{loop, seconds(7), subscribers, [this](const store::Body& body, Function<void(bool)> done) {
                   proposed.push_back(std::get<store::LeaseCleanup>(body).id);
                   appended = std::move(done);
                 }};
};

TEST_F(LeaseEndsTest, AnswerIsHeldUntilTheLastKeyIsDeleted) {  // core L4e
  hold();
  apply(store::LeaseCleanup{kEnding});
  ends.cleaned_up(store, kEnding, true);
  loop.run_for({});
  EXPECT_FALSE(answer);
  apply(store::LeaseCleanup{kEnding});
  ends.cleaned_up(store, kEnding, true);
  loop.run_for({});
  ASSERT_TRUE(answer && std::holds_alternative<Done>(*answer));
  EXPECT_EQ(std::get<Done>(*answer).reply.revision, store.revision());
  EXPECT_EQ(ends.size(), 0u);
}

TEST_F(LeaseEndsTest, AnswerFailsIfNoCleanupIsApplied) {
  hold();
  EXPECT_EQ(ends.fail(Unknown::Why::Timeout, loop.now() + seconds(6)), 0u);
  EXPECT_EQ(ends.fail(Unknown::Why::Timeout, loop.now() + seconds(7)), 1u);
  loop.run_for({});
  EXPECT_TRUE(answer && std::holds_alternative<Unknown>(*answer));
}

TEST_F(LeaseEndsTest, OneCleanupIsProposedAtATime) {  // core L4b
  ends.propose_cleanup(store);
  ends.propose_cleanup(store);
  EXPECT_EQ(proposed.size(), 1u);
  appended(false);
  ends.propose_cleanup(store);
  EXPECT_EQ(proposed.size(), 2u) << "a cleanup that was not appended is proposed again";
  appended(true);
  ends.propose_cleanup(store);
  EXPECT_EQ(proposed.size(), 2u);
  ends.allow_next_cleanup();
  ends.propose_cleanup(store);
  EXPECT_EQ(proposed, (std::vector{kEnding, kEnding, kEnding}));
}

TEST_F(LeaseEndsTest, FailedCleanupIsNotRepeatedAtOnce) {
  ends.cleaned_up(store, kEnding, false);
  ends.propose_cleanup(store);
  EXPECT_TRUE(proposed.empty());
  loop.run_for(seconds(10));
  ends.propose_cleanup(store);
  EXPECT_EQ(proposed.size(), 1u);
}

}  // namespace
}  // namespace witan::node
