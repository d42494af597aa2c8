// Tests of CheckRunner and ProbeQueue, with targets on virtual time.
#include "services/checks/check_runner.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/discovery/testing/test_registry.h"

namespace witan::checks::runner_test {
namespace {

using registry::CheckKind;
using registry::Status;

// The first letter of a target selects the time of its answer. An answer after 10 s is a failure.
struct TimedTargets final : Prober {
  struct Run final : ProbeRun {
    explicit Run(TimedTargets& of) : targets(of), timer(of.loop) { ++targets.running; }
    ~Run() override { --targets.running; }
    TimedTargets& targets;
    env::Timer timer;
  };

  explicit TimedTargets(env::Loop& on) : loop(on) {}
  size_t capacity() const override { return 16; }
  std::unique_ptr<ProbeRun> start(ProbeRequest request, Function<void(ProbeResult)> done) override {
    auto run = std::make_unique<Run>(*this);
    EXPECT_LE(running, capacity());
    const std::string target = request.command.empty() ? request.probe.target : request.command[0];
    run->timer.start(takes[target[0]], [this, target, done = std::move(done)]() mutable {
      ended[target].push_back(loop.now());
      done({takes[target[0]] < seconds(10) ? Status::Passing : Status::Critical, "output"});
    });
    return run;
  }

  env::Loop& loop;
  size_t running = 0;
  std::map<char, Duration> takes = {{'h', seconds(10)}, {'s', seconds(2)}};
  std::map<std::string, std::vector<Instant>> ended;
};

struct Running : discovery::testing::TestRegistry {
  using TestRegistry::TestRegistry;

  void add(const std::string& target, Duration interval = seconds(1), std::string node = "far") {
    put(registry::Check{.node = std::move(node),
                        .id = target,
                        .probe = {.kind = CheckKind::Tcp, .target = target, .interval = interval}});
  }
  void add_many(char kind, int count) {
    for (int i = 0; i < count; ++i) add(fmt::format("{}{}", kind, i), seconds(10));
  }
  Duration longest_pause(const std::string& target) {
    const std::vector<Instant>& times = targets.ended.at(target);
    Duration longest = loop.now() - times.back();
    for (size_t i = 1; i < times.size(); ++i) longest = std::max(longest, times[i] - times[i - 1]);
    return longest;
  }
  int64_t warnings() const {
    return std::ranges::count_if(logged.lines, [](const std::string& line) { return line.contains("are late"); });
  }

  TimedTargets targets{loop};
  CheckRunner runner{loop, live, committer, targets, Rng(1)};
};

TEST(ProbeQueue, HangingTargetsDelayNoHealthyTargetAndAreAllJudged) {
  Running t;
  t.add("quick");
  t.add("slow");
  t.loop.run_for(seconds(10));
  EXPECT_EQ(t.warnings(), 0);
  t.add_many('h', 60);
  t.loop.run_for(seconds(100));
  EXPECT_LE(t.longest_pause("quick"), seconds(2));
  EXPECT_LE(t.longest_pause("slow"), seconds(4));
  EXPECT_EQ(t.targets.ended.size(), 62u);
  EXPECT_EQ(t.warnings(), 1);
}

TEST(ProbeQueue, TargetsThatBeginToHangTogetherDelayOthersOnlyBriefly) {
  Running t;
  t.add("quick");
  for (int i = 0; i < 20; ++i) t.add(fmt::format("d{}", i));
  t.loop.run_for(seconds(5));
  t.targets.takes['d'] = seconds(300);
  t.loop.run_for(seconds(400));
  EXPECT_LE(t.longest_pause("quick"), seconds(3));
  t.targets.takes['d'] = {};
  t.loop.run_for(seconds(301));
  for (int i = 0; i < 20; ++i) EXPECT_EQ(t.check("far", fmt::format("d{}", i))->status, Status::Passing);
}

TEST(ProbeQueue, NewCheckIsProbedSoonBesideHangingTargets) {
  Running t;
  t.add_many('h', 60);
  t.loop.run_for(seconds(30));
  t.add("new");
  t.loop.run_for(seconds(1));
  EXPECT_EQ(t.check("far", "new")->status, Status::Passing);
}

TEST(ProbeQueue, NoProbeIsCancelledWhileThereIsRoom) {
  Running t;
  t.add_many('h', 16);
  t.loop.run_for(seconds(11));
  EXPECT_EQ(t.targets.ended.size(), 16u);
}

TEST(CheckRunner, TakesTheChecksOfAMemberWhoseKeyHasExpired) {
  Running t;
  t.client.set_members({{.id = MemberId(7), .name = "n1"}, {.id = MemberId(8), .name = "n2"}});
  ASSERT_TRUE(t.write([](discovery::Draft& draft) { draft.put("/witan/checkers/n2", "n2", seconds(5)); }));
  t.add("mine", seconds(1), "n1");
  t.add("other", seconds(1), "n2");
  t.loop.run_for(seconds(2));
  EXPECT_THAT(t.targets.ended, ::testing::ElementsAre(::testing::Key("mine")));
  t.expire("/witan/checkers/n2");
  t.loop.run_for(seconds(2));
  EXPECT_EQ(t.check("n2", "other")->status, Status::Passing);
}

TEST(CheckRunner, EnlistsAgainAndWritesResultsAtTheQuota) {
  Running t;
  t.add("d");
  t.loop.run_for(seconds(2));
  t.reach_quota();
  t.expire("/witan/checkers/n1");
  t.targets.takes['d'] = seconds(10);
  t.loop.run_for(seconds(15));
  EXPECT_EQ(t.check("far", "d")->status, Status::Critical);
}

TEST(CheckRunner, ClientAgentRunsAllChecksWithoutAKey) {
  Running t({.own_node = true, .client_agent = true});
  t.add("quick");
  t.loop.run_for(seconds(2));
  EXPECT_EQ(t.check("far", "quick")->status, Status::Passing);
  EXPECT_FALSE(t.view().find("/witan/checkers/n1"));
}

TEST(CheckRunner, MemberLeavesAPublishedCheckToItsAgent) {
  Running t;
  t.put(registry::Check{.node = "far", .id = "c", .probe = {.target = "quick"}, .agent_kind = CheckKind::Tcp});
  t.loop.run_for(seconds(20));
  EXPECT_EQ(t.runner.size(), 0u);
}

TEST(CheckRunner, ReloadReplacesAndEndsScripts) {
  Running t;
  t.put(registry::Check{.node = "n1", .id = "c", .probe = {.kind = CheckKind::Script, .interval = seconds(1)}});
  for (const char* command : {"first", "hangs"}) {
    t.runner.set_scripts({{"/witan/checks/n1/c", {command}}});
    t.loop.run_for(seconds(3));
  }
  EXPECT_EQ(t.check("n1", "c")->status, Status::Passing);
  EXPECT_EQ(t.targets.running, 1u);
  t.runner.set_scripts({});
  EXPECT_EQ(t.targets.running, 0u);
}

}  // namespace
}  // namespace witan::checks::runner_test
