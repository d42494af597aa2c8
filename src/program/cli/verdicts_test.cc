// Compares the verdicts of `witan status` and `witan member can-stop` with the true state of a cluster. The truth comes
// from the injected faults and from experiments: a write, and the real stop of the member.
#include <algorithm>
#include <set>
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "program/cli/cluster/can_stop.h"
#include "program/cli/status.h"
#include "program/cli/testing/faulty_cluster.h"

namespace witan::cli::testing {
namespace {

using ::testing::HasSubstr;

// A fault is visible after this time: a silent connection closes after 4 s, and a disk counts as stalled after 5 s.
constexpr Duration kDetection = seconds(8);
constexpr Duration kRecovery = seconds(20);

ClusterStatus status_at(FaultyCluster& cluster, MachineId asked) {
  return ClusterQuery{cluster, {FaultyCluster::address_of(asked)}}.settled();
}

// Empty if `stopped` can stop.
std::string obstacle_at(FaultyCluster& cluster, MachineId asked, MachineId stopped) {
  const Result<std::string> obstacle =
      find_obstacle({cluster, {FaultyCluster::address_of(asked)}}, FaultyCluster::name_of(stopped), seconds(1));
  return obstacle ? *obstacle : "error: " + obstacle.error().message;
}

// The faults of one seed.
struct Faults {
  std::set<MachineId> affected;
  std::set<MachineId> silent;  // give the operator no answer
  bool hides_members = false;  // the operator cannot reach a member that may work
  std::string text;

  void inject(FaultyCluster& cluster, Rng& rng) {
    // The second machine is another voter, because two learners need no link.
    const auto one = static_cast<MachineId>(rng.between(1, cluster.size()));
    const auto other = static_cast<MachineId>((one + rng.below(cluster.voters() - 1)) % cluster.voters() + 1);
    affected.insert(one);
    rng.chance(1, 2) ? break_member(cluster, one, rng) : break_link(cluster, {one, other}, rng);
  }

  void break_member(FaultyCluster& cluster, MachineId machine, Rng& rng) {
    constexpr const char* kKinds[] = {"hanging disk", "killed", "frozen", "hidden from the operator"};
    const uint64_t kind = rng.below(4);
    text += fmt::format("n{} {}; ", machine, kKinds[kind]);
    if (kind == 0) return cluster.hang_disk(machine);
    silent.insert(machine);
    if (kind == 1) return cluster.kill(machine);
    if (kind == 2) return cluster.freeze(machine);
    hides_members = true;
    cluster.network().refuse(FaultyCluster::kOperator, machine);
  }

  void break_link(FaultyCluster& cluster, std::pair<MachineId, MachineId> link, Rng& rng) {
    const auto [from, to] = link;
    const bool refuses = rng.chance(1, 2);
    text += fmt::format("n{} to n{} {}; ", from, to, refuses ? "refused" : "dropped");
    affected.insert(to);
    refuses ? cluster.network().refuse(from, to) : cluster.network().block(from, to);
  }

  // True if a quorum of voters other than `stopped` has no fault at all.
  bool spares_quorum(const FaultyCluster& cluster, MachineId stopped) const {
    MachineId sound = 0;
    for (MachineId voter = 1; voter <= cluster.voters(); ++voter)
      sound += voter != stopped && !affected.contains(voter);
    return sound > cluster.voters() / 2;
  }
};

// Returns the highest `failures_survived` of the answers.
int check_status_at_each_member(FaultyCluster& cluster, const Faults& faults) {
  int survived = 0;
  for (MachineId asked = 1; asked <= cluster.size(); ++asked) {
    const bool worked_before = cluster.accepts_write(seconds(1));
    const ClusterStatus status = status_at(cluster, asked);
    const bool works = cluster.accepts_write(seconds(1));
    SCOPED_TRACE(fmt::format("status at n{}:\n{}", asked, text_of(status)));
    const Verdict condition = verdict_of(status);
    EXPECT_EQ(condition == Verdict::Healthy, faults.affected.empty());
    if (faults.silent.contains(asked)) continue;
    EXPECT_EQ(status.members.size(), cluster.size());
    survived = std::max(survived, status.failures_survived());
    // The truth is ambiguous if it has changed during the command. A hidden member may be the one that serves.
    if (works != worked_before || (works && faults.hides_members)) continue;
    EXPECT_EQ(condition != Verdict::NotServing, works);
  }
  return survived;
}

// Returns true if any member allows the stop.
bool check_can_stop_at_each_member(FaultyCluster& cluster, const Faults& faults, MachineId stopped) {
  bool is_allowed = false;
  for (MachineId asked = 1; asked <= cluster.size(); ++asked) {
    const std::string obstacle = obstacle_at(cluster, asked, stopped);
    is_allowed = is_allowed || obstacle.empty();
    if (faults.silent.contains(asked) || !faults.spares_quorum(cluster, stopped)) continue;
    EXPECT_EQ(obstacle, "") << "n" << asked << " refuses the harmless stop of n" << stopped;
  }
  return is_allowed;
}

// Returns true if the stop of a member was allowed despite faults.
bool check_seed(uint64_t seed) {
  Rng rng(seed);
  FaultyCluster cluster(rng.chance(2, 3) ? 3 : 5, seed);
  Faults faults;
  for (uint64_t count = rng.below(cluster.voters() + 1); count > 0; --count) faults.inject(cluster, rng);
  SCOPED_TRACE(fmt::format("seed {}, {} voters: {}", seed, cluster.voters(), faults.text));
  // An idle disk does not show that it hangs. The second write follows the election that the first write may cause.
  for (int i = 0; i < 2; ++i) {
    cluster.accepts_write(seconds(1));
    cluster.pause(kDetection);
  }
  const int survived = check_status_at_each_member(cluster, faults);
  const bool stops_leader = cluster.leader() != 0 && rng.chance(2, 3);
  const MachineId stopped = stops_leader ? cluster.leader() : static_cast<MachineId>(rng.between(1, cluster.size()));
  const bool is_allowed = check_can_stop_at_each_member(cluster, faults, stopped);
  if (!is_allowed && survived == 0) return false;
  cluster.kill(stopped);
  EXPECT_TRUE(cluster.accepts_write(kRecovery)) << "after the stop of n" << stopped << "; allowed: " << is_allowed;
  return is_allowed && !faults.affected.empty();
}

// --gtest_random_seed=N selects other seeds.
TEST(Verdicts, MatchTheTrueStateUnderRandomFaults) {
  constexpr uint64_t kSeeds = 16;
  const uint64_t first = kSeeds * static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  int allowed = 0;
  for (uint64_t seed = first; seed < first + kSeeds; ++seed) allowed += check_seed(seed) ? 1 : 0;
  EXPECT_GT(allowed, 0) << "no stop under faults was tested";
}

TEST(Verdicts, LeaderCannotStopFromTheMomentInWhichItsFollowersLoseTheirLink) {
  FaultyCluster cluster(3, 1);
  const MachineId leader = cluster.leader();
  const MachineId follower = leader % 3 + 1;
  cluster.network().block(follower, follower % 3 + 1);
  EXPECT_THAT(obstacle_at(cluster, leader, leader), HasSubstr("unable to elect a leader"));
  EXPECT_EQ(obstacle_at(cluster, leader, follower), "");
  cluster.pause(kDetection);
  EXPECT_EQ(verdict_of(status_at(cluster, leader)), Verdict::Degraded);
  EXPECT_EQ(status_at(cluster, leader).failures_survived(), 0);
  cluster.network().unblock_all();
  cluster.pause(seconds(2));
  EXPECT_EQ(verdict_of(status_at(cluster, leader)), Verdict::Healthy);
}

TEST(Verdicts, SpareAndLearnerNoticeTheDeathOfAllVoters) {
  FaultyCluster cluster(3, 1);
  for (const MachineId voter : {1U, 2U, 3U}) cluster.kill(voter);
  for (const MachineId asked : {4U, 5U}) EXPECT_EQ(verdict_of(status_at(cluster, asked)), Verdict::NotServing);
  EXPECT_THAT(text_of(status_at(cluster, 4)), HasSubstr("n4 has no leader\n  n5 has no leader"));
}

TEST(Verdicts, OutdatedListOfTheAskedMemberIsNotUsed) {
  FaultyCluster cluster(3, 1);
  for (const MachineId voter : {1U, 2U, 3U}) cluster.network().refuse(voter, 4);
  cluster.remove(5);
  EXPECT_EQ(status_at(cluster, 4).members.size(), 4);
}

}  // namespace
}  // namespace witan::cli::testing
