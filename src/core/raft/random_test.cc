// Runs whole clusters under random faults: messages are lost, delayed or repeated, connections are cut, members crash
// and restart. The guarantees of thesis figure 3.2 must always hold, and the cluster must recover when the faults end.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "core/raft/testing/cluster.h"

namespace witan::raft::testing {
namespace {

Options tight_options() {
  Options options;
  options.max_append_bytes = 200;  // a few entries
  options.max_inflight_messages = 3;
  options.max_inflight_bytes = 500;
  options.max_uncommitted_bytes = 1500;
  options.max_tail_bytes = 250;  // slow followers need entries from disk
  return options;
}

class RandomRun {
 public:
  explicit RandomRun(uint64_t seed) : rng_(seed), cluster_(tight_options(), {1, 2, 3}, {4, 5}, seed + 1) {}

  void inject_faults(int steps) {
    for (int i = 0; i < steps; ++i) {
      random_step();
      if (i % 64 == 0) cluster_.compare_logs();
    }
  }

  // Ends all faults. Then a new command must reach every member of the configuration.
  void recover() {
    cluster_.heal();
    for (const uint64_t id : cluster_.ids()) cluster_.restart(id);
    const std::string last = "the last word";
    for (int i = 0; i < 400; ++i) {
      cluster_.advance(milliseconds(50));
      cluster_.settle();
      const uint64_t leader = cluster_.leader();
      if (leader == 0 || !cluster_.raft(leader).status().ready_to_serve) continue;
      if (!proposed_) cluster_.propose(leader, last);
      proposed_ = proposed_ || cluster_.last_proposed->has_value();
      if (proposed_ && all_members_have(last, leader)) return;
      // The leader may have lost the command together with its leadership, so the command is proposed again.
      if (i % 100 == 99) proposed_ = false;
    }
    std::string state = "the cluster did not recover";
    for (const uint64_t id : cluster_.ids()) state += fmt::format("\n{}: {}", id, cluster_.raft(id).describe());
    cluster_.checker().report(std::move(state));
  }

  Cluster& cluster() { return cluster_; }

 private:
  uint64_t any_member() { return 1 + rng_.below(5); }
  uint64_t leader_or_any() { return rng_.chance(4, 5) && cluster_.leader() != 0 ? cluster_.leader() : any_member(); }

  void random_step() {
    const uint64_t dice = rng_.below(1000);
    if (dice < 560) return change_messages();
    if (dice < 740) return static_cast<void>(cluster_.write_one(any_member()));
    if (dice < 810) return cluster_.advance(milliseconds(rng_.between(1, 120)));
    if (dice < 890) return cluster_.propose(leader_or_any(), fmt::format("command {}", ++number_));
    if (dice < 930) return cluster_.read(leader_or_any(), ++number_);
    if (dice < 945) return answer_fetch_and_transfer();
    if (dice < 957) return cluster_.snapshot(any_member(), rng_.below(6));
    if (dice < 967) return report_applied();
    if (dice < 976) return change_network();
    if (dice < 984) return crash_or_restart();
    if (dice < 992) return change_membership();
    change_leadership();
  }

  void change_messages() {
    if (cluster_.messages().empty()) return;
    // Mostly in order. Sometimes a message overtakes others, is lost, or arrives twice.
    const size_t position = rng_.chance(3, 4) ? 0 : rng_.below(cluster_.messages().size());
    if (rng_.chance(1, 25)) return cluster_.lose(position);
    if (rng_.chance(1, 25)) cluster_.repeat(position);
    cluster_.deliver(position);
  }

  void answer_fetch_and_transfer() {
    if (!cluster_.fetches().empty()) cluster_.answer_fetch(rng_.below(cluster_.fetches().size()));
    if (!cluster_.transfers().empty()) {
      cluster_.deliver_snapshot(rng_.below(cluster_.transfers().size()), rng_.chance(3, 4));
    }
  }

  void report_applied() {
    const uint64_t id = any_member();
    if (cluster_.at(id).raft) cluster_.step(id, Applied{cluster_.at(id).delivered});
  }

  void change_network() {
    const uint64_t dice = rng_.below(5);
    if (dice == 0) return cluster_.isolate(any_member());
    if (dice == 1) {
      const uint64_t a = any_member();
      const uint64_t b = any_member();
      if (a != b) cluster_.cut(a, b);
      return;
    }
    if (dice == 2) return cluster_.step(leader_or_any(), Unreachable{MemberId(any_member())});
    if (dice == 3) return cluster_.step(any_member(), PeerDown{MemberId(leader_or_any())});  // true or not
    cluster_.heal();
  }

  void crash_or_restart() {
    const uint64_t id = any_member();
    if (rng_.chance(1, 3)) cluster_.crash(id, rng_.below(4));
    for (const uint64_t down : cluster_.ids()) {
      if (rng_.chance(1, 2)) cluster_.restart(down);
    }
  }

  void change_membership() {
    Configuration target;
    for (uint64_t id = 1; id <= 5; ++id) {
      if (rng_.chance(1, 4)) continue;
      target.members.push_back(
          {.id = MemberId(id), .incoming = rng_.chance(1, 4) ? Suffrage::Learner : Suffrage::Voter});
    }
    cluster_.step(leader_or_any(), ProposeMembership{.target = target, .only_in = {}});
  }

  void change_leadership() {
    if (rng_.chance(1, 2)) return cluster_.step(leader_or_any(), StepDown{"because"});
    cluster_.step(leader_or_any(), TransferLeadership{MemberId(rng_.below(6))});
  }

  bool all_members_have(const std::string& text, uint64_t leader) {
    if (cluster_.checker().committed().empty() || cluster_.raft(leader).configuration().joint) return false;
    const auto& committed = cluster_.checker().committed();
    const auto at = std::ranges::find_if(committed, [&](const Entry& entry) { return entry.data.view() == text; });
    if (at == committed.end()) return false;
    return std::ranges::all_of(cluster_.raft(leader).configuration().members, [&](const Member& member) {
      return cluster_.at(member.id.value).delivered >= at->index;
    });
  }

  Rng rng_;
  Cluster cluster_;
  uint64_t number_ = 0;
  bool proposed_ = false;
};

class RandomFaults : public ::testing::TestWithParam<uint64_t> {};

TEST_P(RandomFaults, KeepsTheGuaranteesAndRecovers) {
  size_t committed = 0;
  for (uint64_t i = 0; i < 50; ++i) {
    const uint64_t seed = GetParam() * 1000 + i;
    SCOPED_TRACE(fmt::format("seed {}", seed));
    RandomRun run(seed);
    run.inject_faults(2500);
    committed += run.cluster().checker().committed().size();
    run.recover();
    ASSERT_THAT(run.cluster().checker().violations(), ::testing::ElementsAre());
  }
  // Faults that stop all progress would prove nothing.
  EXPECT_GT(committed, 50U * 15);
}

// WITAN_SEEDS=1000 turns a couple of seconds into a long test.
uint64_t batches() {
  const char* wanted = std::getenv("WITAN_SEEDS");
  return wanted == nullptr ? 6 : std::strtoull(wanted, nullptr, 10) / 50;
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomFaults, ::testing::Range<uint64_t>(1, 1 + batches()));

}  // namespace
}  // namespace witan::raft::testing
