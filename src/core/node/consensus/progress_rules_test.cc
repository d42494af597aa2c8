#include "core/node/consensus/progress_rules.h"

#include <gtest/gtest.h>

#include "core/node/consensus/progress_watch.h"

namespace witan::node::progress_rules_test {
namespace {

constexpr Duration kJust = milliseconds(1);

Judgement judged(const ProgressFacts& facts) { return judge_progress(facts, {.election = seconds(1)}); }

ProgressFacts leading(ProgressFacts facts) {
  facts.leads = facts.others_can_lead = true;
  return facts;
}

TEST(ProgressRules, EachStallBeginsAtItsLimit) {
  const auto stall_after = [](Duration limit, auto facts_at) {
    EXPECT_EQ(judged(facts_at(limit - kJust)).stall, Stall::None);
    return judged(facts_at(limit)).stall;
  };
  using Facts = ProgressFacts;
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.leaderless = t}; }), Stall::NoLeader);
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.forwarding = t}; }), Stall::NoForwarding);
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.behind = {t, t}}; }), Stall::NoEntries);
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.disk = t, .behind = {t, t}}; }), Stall::Disk);
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.apply = t, .behind = {t, t}}; }), Stall::Apply);
  EXPECT_EQ(stall_after(seconds(2), [](Duration t) { return Facts{.leaderless = t, .apply = t}; }), Stall::Apply);
  EXPECT_EQ(stall_after(seconds(4), [](Duration t) { return Facts{.behind = {.age = t}}; }), Stall::Lagging);
  EXPECT_EQ(stall_after(seconds(5), [](Duration t) { return Facts{.leads = true, .commit = {t, t}}; }),
            Stall::NoCommit);
}

// Only with this cause do the APIs end the waiting work themselves.
TEST(ProgressRules, SnapshotDoesNotHideAStuckState) {
  constexpr WorkWait kDuringSnapshot{.age = seconds(9)};
  EXPECT_EQ(judged({.apply = seconds(9), .behind = kDuringSnapshot}).stall, Stall::Lagging);
  EXPECT_EQ(judged({.mute_state = seconds(2), .behind = kDuringSnapshot}).stall, Stall::Apply);
}

// A large delete blocks the apply of all members, and a shared disk all their logs.
TEST(ProgressRules, MemberServesWhileNoOtherMemberIsAhead) {
  const Judgement judgement = judged({.disk = seconds(60), .apply = seconds(60)});
  EXPECT_EQ(judgement.stall, Stall::None);
  EXPECT_TRUE(judgement.disk_hangs);
  EXPECT_EQ(judged(leading({.apply = seconds(60)})).retreat, Retreat::None);
}

TEST(ProgressRules, ShortAdvanceEndsNoEpisode) {
  EXPECT_EQ(judged({.disk = seconds(9), .stall_before = Stall::Disk}).stall, Stall::Disk);
  EXPECT_EQ(judged({.stall_before = Stall::Disk}).stall, Stall::None);
  EXPECT_EQ(judged({.since_forwarding_stalled = seconds(2) - kJust}).stall, Stall::NoForwarding);
  EXPECT_EQ(judged({.since_forwarding_stalled = seconds(2)}).stall, Stall::None);
}

TEST(ProgressRules, SoleVoterStaysAndKeepsItsClients) {
  const Duration ages = seconds(60);
  const Judgement judgement = judged(
      leading({.is_sole_voter = true, .disk = ages, .apply = ages, .behind = {ages, ages}, .commit = {ages, ages}}));
  EXPECT_TRUE(MemberProgress{judgement.stall}.serves());
  EXPECT_TRUE(judgement.disk_hangs);
  EXPECT_EQ(judgement.retreat, Retreat::None);
  EXPECT_EQ(judgement.campaign_delay, Duration::zero());
}

TEST(ProgressRules, LeaderRetreatsOnlyIfTheOthersCanLead) {
  const std::pair<ProgressFacts, Retreat> rows[] = {
      {{.disk = seconds(1)}, Retreat::Transfer},
      {{.apply = seconds(2), .behind = {seconds(2), seconds(2)}}, Retreat::Transfer},
      {{.commit = {seconds(2), seconds(2)}}, Retreat::StepDown},
      {{.commit = {.age = seconds(4)}}, Retreat::StepDown},
      {{.behind = {.age = seconds(4)}}, Retreat::StepDown},
      {{.fails_followers = true}, Retreat::StepDown},
  };
  for (auto [facts, retreat] : rows) {
    EXPECT_EQ(judged(leading(facts)).retreat, retreat);
    facts.leads = true;
    EXPECT_EQ(judged(facts).retreat, Retreat::None);
  }
}

TEST(ProgressRules, WithoutTheHandoverOnlyALeaderThatAdvancesStays) {
  const ProgressRules rules{.election = seconds(1), .leaves_when_slow = false};
  EXPECT_EQ(judge_progress(leading({.commit = {.age = seconds(60)}}), rules).retreat, Retreat::None);
  EXPECT_EQ(judge_progress(leading({.commit = {seconds(2), seconds(2)}}), rules).retreat, Retreat::StepDown);
  EXPECT_EQ(judge_progress(leading({.disk = seconds(1)}), rules).retreat, Retreat::Transfer);
}

TEST(ProgressRules, EachRetreatDoublesThePatienceButNotTheCampaignDelay) {
  const auto after_two = [](Duration idle) { return judged(leading({.commit = {idle, idle}, .recent_retreats = 2})); };
  EXPECT_EQ(after_two(seconds(8) - kJust).retreat, Retreat::None);
  EXPECT_EQ(after_two(seconds(8)).retreat, Retreat::StepDown);
  EXPECT_EQ(judged({}).campaign_delay, Duration::zero());
  EXPECT_EQ(judged({.recent_retreats = 1}).campaign_delay, seconds(3));
  EXPECT_EQ(judged({.recent_retreats = 100}).campaign_delay, seconds(3));
}

TEST(MemberProgress, WorkThatArrivesWithoutALeaderKeepsItsTimeout) {
  const Instant began = Instant() + seconds(100);
  MemberProgress progress{.stall = Stall::NoLeader, .episode_began = began, .patience = seconds(2)};
  EXPECT_EQ(progress.gives_up_before(began + seconds(1)), began - seconds(1));
  EXPECT_EQ(progress.gives_up_before(began + seconds(10)), began);
  progress.stall = Stall::NoEntries;
  EXPECT_EQ(progress.gives_up_before(began + seconds(10)), began + seconds(8));
}

TEST(WaitMeter, WorkThatKeepsUpHasNoAgeAndWorkThatFallsBehindIsNotIdle) {
  WaitMeter keeps_up;
  WaitMeter falls_behind;
  WaitMeter stops;
  for (uint64_t second = 1; second <= 12; ++second) {
    keeps_up.sample(seconds(1), raft::Index(10 * second - 5), raft::Index(10 * second));
    falls_behind.sample(seconds(1), raft::Index(second), raft::Index(100 * second));
    stops.sample(seconds(1), raft::Index(1), raft::Index(2));
  }
  EXPECT_EQ(keeps_up.wait().age, Duration::zero());
  EXPECT_EQ(falls_behind.wait().idle, Duration::zero());
  EXPECT_EQ(falls_behind.wait().age, seconds(11));
  EXPECT_EQ(stops.wait().idle, seconds(11));
  stops.sample(seconds(1), raft::Index(2), raft::Index(2));
  EXPECT_EQ(stops.wait().idle, Duration::zero());
}

class CallMeterTest : public ::testing::Test {
 protected:
  LeaderCalls::Done ask(CallKind kind = CallKind::ReadIndex) {
    return calls_.track(kind, raft::Term(1), [](const auto&) {});
  }
  // Takes a sample each second, and returns the result of the last one.
  Duration idle_after(int samples) {
    for (int i = 0; i < samples; ++i) meter_.sample(seconds(1), calls_.questions(), kRetryTime);
    return meter_.idle();
  }

  static constexpr Duration kRetryTime = seconds(2);
  LeaderCalls calls_;
  CallMeter meter_{calls_.questions()};
};

TEST_F(CallMeterTest, ReadsAndRenewalsWaitUntilOneOfThemIsAnswered) {
  EXPECT_EQ(idle_after(3), Duration::zero());
  LeaderCalls::Done read = ask();
  LeaderCalls::Done renewal = ask(CallKind::RenewLeases);
  EXPECT_EQ(idle_after(3), seconds(2));
  ask(CallKind::Forward)(Blob());
  EXPECT_EQ(idle_after(1), seconds(3)) << "writes use another connection";
  read(Blob());
  EXPECT_EQ(idle_after(1), Duration::zero());
  EXPECT_EQ(idle_after(2), seconds(2));
}

TEST_F(CallMeterTest, FailedCallWaitsUntilItsRetryIsDue) {
  ask()(fail(Code::Unavailable, "no connection"));
  EXPECT_EQ(idle_after(2), seconds(2));
  ask()(fail(Code::Unavailable, "no connection"));
  EXPECT_EQ(idle_after(2), seconds(4));
  EXPECT_EQ(idle_after(1), Duration::zero());
}

}  // namespace
}  // namespace witan::node::progress_rules_test
