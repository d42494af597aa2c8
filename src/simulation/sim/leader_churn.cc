#include "simulation/sim/leader_churn.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "simulation/sim/nemesis.h"
#include "simulation/sim/world.h"

namespace witan::sim {
namespace {

constexpr Duration kShortStall = milliseconds(300);  // longest rest of a disk stall after the next election
constexpr Duration kLongestStall = seconds(8);

}  // namespace

LeaderChurn::LeaderChurn(World& world, Operator& cluster_operator, Nemesis& nemesis, Rng rng)
    : world_(world), operator_(cluster_operator), nemesis_(nemesis), rng_(std::move(rng)) {
  world_.observer().listen(this);
}
LeaderChurn::~LeaderChurn() { world_.observer().listen(nullptr); }

// ---- The sequence -------------------------------------------------------------------------------

void LeaderChurn::begin() {
  // Two of three sequences prefer two moments, so that this pair of moments occurs often enough.
  preferred_moments_.reset();
  if (rng_.chance(2, 3)) preferred_moments_ = {static_cast<Moment>(rng_.below(4)), static_cast<Moment>(rng_.below(4))};
  mostly_transfers_ = rng_.chance(1, 4);
  begin(2 + rng_.below(8));
}

void LeaderChurn::begin_with_transfer() {
  preferred_moments_ = {Moment::Later, Moment::Later};
  mostly_transfers_ = true;
  begin(2);
}

void LeaderChurn::begin(size_t leaders) {
  const MachineId leader = world_.leader();
  if (leaders_left_ > 0 || max_failed() == 0 || !world_.should_run(leader)) return;
  leaders_left_ = leaders;
  world_.count("fault: leader churn");
  end_leadership(leader);
}

void LeaderChurn::stop() {
  if (leaders_left_ > 0) finish();
}

void LeaderChurn::finish() {
  leaders_left_ = 0;
  old_leader_ = 0;
  next_step();
  while (!failed_.empty()) recover_oldest();
  world_.update_endpoints();
}

void LeaderChurn::next_step() {
  ++step_;
  transferring_ = failing_ = 0;
  if (std::exchange(slow_network_, false)) world_.network().set_slowness(1);
}

template <class What>
void LeaderChurn::later_in_step(Duration span, What task) {
  world_.scheduler().after(span, [this, step = step_, task] {
    if (leaders_left_ > 0 && step_ == step) task();
  });
}

size_t LeaderChurn::max_failed() const {
  const size_t voters = world_.observer().voters().size();
  return voters == 0 ? 0 : (voters - 1) / 2;
}

bool LeaderChurn::has_failed(MachineId machine) const {
  return std::ranges::find(failed_, machine, &FailedMember::machine) != failed_.end();
}

// Ends the leadership of `leader` by a transfer or by a failure.
void LeaderChurn::end_leadership(MachineId leader) {
  next_step();
  if (!rng_.chance(mostly_transfers_ ? 9 : 1, 10)) return fail_leader(leader, false);
  std::vector<MachineId> successors;
  for (const MachineId machine : world_.observer().voters()) {
    if (machine != leader && world_.should_run(machine) && !has_failed(machine)) successors.push_back(machine);
  }
  if (successors.empty()) return fail_leader(leader, false);
  transferring_ = leader;
  nemesis_.record("transfer of leadership requested", leader);
  // On a slow network more messages are in transit when the successor campaigns.
  slow_network_ = rng_.chance(1, 2);
  if (slow_network_) world_.network().set_slowness(rng_.between(2, 50));
  operator_.move_leader(successors[rng_.below(successors.size())]);
  later_in_step(world_.plan().settings.election / 2, [this, leader] { fail_leader(leader, false); });
}

// During a transfer, two members can believe that they are leader although no member was silent for an election
// timeout: the successor campaigns with the leader's permission, and the leader does not receive its messages.
void LeaderChurn::on_successor_campaigns(MachineId successor) {
  const MachineId leader = transferring_;
  // A stalled disk delays the election, so that the old leader does more in the meantime.
  if (rng_.chance(1, 2)) {
    world_.member(successor).pace().stall_until(world_.scheduler().now() + Duration(rng_.between(0, 60'000'000)));
  }
  fail_leader(leader, true);
}

LeaderChurn::Failure LeaderChurn::draw_failure(bool during_transfer) {
  const uint64_t dice = rng_.below(20);
  if (during_transfer) return dice < 14 ? Failure::Deaf : dice < 17 ? Failure::Paused : Failure::CutOff;
  if (dice < 10) return Failure::CutOff;
  if (dice < 12) return Failure::Deaf;
  if (dice < 14) return Failure::Mute;
  return dice < 16 ? Failure::Paused : Failure::Crashed;
}

void LeaderChurn::fail_leader(MachineId leader, bool during_transfer) {
  next_step();
  if (leaders_left_ <= 1 || !world_.should_run(leader) || max_failed() == 0) return finish();
  --leaders_left_;
  // A quorum must remain, so the members that failed first recover.
  while (failed_.size() >= max_failed()) recover_oldest();
  FailedMember failed{.machine = leader, .failure = draw_failure(during_transfer)};
  Member& member = world_.member(leader);
  if (failed.failure == Failure::Crashed) {
    nemesis_.crash(leader);
  } else if (failed.failure == Failure::Paused) {
    member.pause(std::min<Duration>(4 * world_.plan().settings.election, seconds(6)));
  } else {
    set_blocked(failed, true);
    failed.disk_stalled = rng_.chance(1, 3);
    if (failed.disk_stalled) member.pace().stall_until(world_.scheduler().now() + kLongestStall);
  }
  nemesis_.record(during_transfer ? "leader failed during its transfer" : "leader failed", leader);
  failed_.push_back(failed);
  last_failed_leader_ = leader;
  reconnect_clients(leader);
  // The old leader recovers before it knows its successor, and then receives all messages that it missed at once.
  if (during_transfer && rng_.chance(1, 2)) {
    old_leader_ = leader;
    commits_until_clients_ = 1 + rng_.below(6);
  } else if (rng_.chance(1, during_transfer ? 2 : 6)) {
    world_.scheduler().after(Duration(rng_.between(0, world_.plan().settings.election.count())), [this, leader] {
      if (has_failed(leader)) recover(leader);
    });
  }
  later_in_step(4 * world_.plan().settings.election + seconds(2), [this] { finish(); });
}

// ---- The next leader ----------------------------------------------------------------------------

void LeaderChurn::raft_status(MachineId machine, const raft::Status& raft_status) {
  if (leaders_left_ == 0) return;
  // Reacts after the member's call, but before any message of the member arrives.
  if (raft_status.role == raft::Role::Candidate && transferring_ != 0 && machine != transferring_) {
    later_in_step(Duration(0), [this, machine] { on_successor_campaigns(machine); });
  }
  if (raft_status.role != raft::Role::Leader || raft_status.term.value <= term_) return;
  term_ = raft_status.term.value;
  world_.scheduler().after(Duration(0), [this, machine, term = term_] {
    if (leaders_left_ > 0 && term_ == term) on_new_leader(machine);
  });
}

LeaderChurn::Moment LeaderChurn::draw_moment() {
  if (preferred_moments_ && rng_.chance(3, 4)) return (*preferred_moments_)[leaders_left_ % 2];
  return static_cast<Moment>(rng_.below(4));
}

void LeaderChurn::on_new_leader(MachineId leader) {
  next_step();
  if (!world_.should_run(leader)) return finish();
  const std::deque<FailedMember> failed_before = failed_;  // a copy, because recover() changes failed_
  for (const FailedMember& failed : failed_before) {
    if (failed.machine == leader) recover(leader);
    if (failed.disk_stalled) end_disk_stall(failed.machine);
    if (failed.machine == leader || failed.machine == old_leader_) continue;
    if (rng_.chance(1, mostly_transfers_ ? 10 : 4)) recover(failed.machine);
  }
  const Duration election = world_.plan().settings.election;
  // Clients connect to the old leader before the next step.
  if (old_leader_ != 0) return later_in_step(election, [this, leader] { end_leadership(leader); });
  if (rng_.chance(1, 4)) {
    isolate_voters(leader);
  } else if (!mostly_transfers_ || rng_.chance(1, 4)) {
    fail_other_voters(leader);
  }
  switch (draw_moment()) {
    case Moment::AtOnce: return end_leadership(leader);
    case Moment::Soon:
      return later_in_step(Duration(rng_.between(0, 50'000'000)), [this, leader] { end_leadership(leader); });
    case Moment::Commit:
      failing_ = leader;
      commits_until_failure_ = 1 + rng_.below(3);
      return later_in_step(4 * election, [this, leader] { end_leadership(leader); });
    case Moment::Later:
      return later_in_step(Duration(rng_.between(0, 2 * election.count())), [this, leader] { end_leadership(leader); });
  }
}

// Counts commits, because the first commits of a leader contain entries that not all members received from the leader
// that appended them.
void LeaderChurn::committed() {
  if (old_leader_ != 0 && world_.observer().leader() != old_leader_ && --commits_until_clients_ == 0) {
    connect_clients_to_old_leader(std::exchange(old_leader_, 0));
  }
  if (failing_ == 0 || --commits_until_failure_ > 0) return;
  later_in_step(Duration(0), [this, leader = failing_] { fail_leader(leader, false); });
  failing_ = 0;
}

// Connects clients to the old leader, which has not received the entries that its successor has committed. The old
// leader recovers afterwards.
void LeaderChurn::connect_clients_to_old_leader(MachineId old_leader) {
  world_.scheduler().after(Duration(rng_.below(20'000'000)), [this, old_leader] {
    for (const auto& workload : world_.workloads()) {
      if (has_failed(old_leader) && rng_.chance(1, 2)) connect_client(*workload, {&world_.member(old_leader)});
    }
  });
  world_.scheduler().after(Duration(rng_.between(20'000'000, 100'000'000)), [this, old_leader] {
    if (has_failed(old_leader)) recover(old_leader);
  });
}

// The voters that elected the leader can fail, too.
void LeaderChurn::fail_other_voters(MachineId leader) {
  for (const MachineId machine : world_.observer().voters()) {
    if (machine == leader || !world_.should_run(machine) || has_failed(machine)) continue;
    const uint64_t dice = rng_.below(10);
    if (dice < 3) {
      nemesis_.crash(machine);
    } else if (dice < 4) {
      world_.member(machine).pace().stall_until(world_.scheduler().now() + Duration(rng_.between(0, 2'000'000'000)));
    }
  }
}

// Isolates voters that elected the leader, and recovers the failed members, so that these form the leader's quorum.
void LeaderChurn::isolate_voters(MachineId leader) {
  while (!failed_.empty()) recover_oldest();
  std::vector<MachineId> voted;
  for (const MachineId machine : world_.observer().voters()) {
    if (machine != leader && machine != last_failed_leader_ && world_.should_run(machine)) voted.push_back(machine);
  }
  while (!voted.empty() && failed_.size() < max_failed()) {
    const auto voter = voted.begin() + static_cast<ptrdiff_t>(rng_.below(voted.size()));
    failed_.push_back({.machine = *voter, .failure = Failure::CutOff});
    set_blocked(failed_.back(), true);
    nemesis_.record("voter of the new leader isolated", *voter);
    voted.erase(voter);
  }
}

// Blocks or unblocks the messages that this kind of failure affects.
void LeaderChurn::set_blocked(const FailedMember& member, bool blocked) {
  Network& network = world_.network();
  const auto set = [&](MachineId from, MachineId to) { blocked ? network.block(from, to) : network.unblock(from, to); };
  for (const MachineId other : world_.members()) {
    if (other == member.machine) continue;
    if (member.failure != Failure::Mute) set(other, member.machine);
    if (member.failure != Failure::Deaf) set(member.machine, other);
  }
}

void LeaderChurn::recover_oldest() { recover(failed_.front().machine); }

void LeaderChurn::recover(MachineId machine) {
  const auto found = std::ranges::find(failed_, machine, &FailedMember::machine);
  if (found == failed_.end()) return;
  const FailedMember failed = *found;
  failed_.erase(found);
  if (!world_.should_run(machine)) return;
  Member& member = world_.member(machine);
  if (failed.failure == Failure::Paused) {
    member.end_pause();
  } else if (failed.failure == Failure::Crashed) {
    if (!member.running()) member.start();
  } else {
    restore_network(machine);
    if (failed.disk_stalled) end_disk_stall(machine);
  }
}

// Half of the time, connections return one by one, so that old messages may arrive after new ones.
void LeaderChurn::restore_network(MachineId machine) {
  if (rng_.chance(1, 2)) return set_blocked({.machine = machine, .failure = Failure::CutOff}, false);
  Network& network = world_.network();
  for (const MachineId other : world_.members()) {
    if (other == machine) continue;
    for (const auto& [from, to] : {std::pair(other, machine), std::pair(machine, other)}) {
      if (!network.blocked(from, to)) continue;
      world_.scheduler().after(Duration(rng_.below(100'000'000)), [&network, from, to] { network.unblock(from, to); });
    }
  }
}

// Ends a disk stall. Half of the disks are slow for up to a second afterwards.
void LeaderChurn::end_disk_stall(MachineId machine) {
  DiskPace& pace = world_.member(machine).pace();
  const Instant soon = world_.scheduler().now() + Duration(rng_.between(0, kShortStall.count()));
  if (pace.stalled_until() <= soon) return;
  pace.stall_until(soon);
  if (!rng_.chance(1, 2)) return;
  pace.set_slowness(rng_.between(3, 60));
  world_.scheduler().after(Duration(rng_.between(100'000'000, 1'000'000'000)), [&pace] { pace.set_slowness(1); });
}

void LeaderChurn::connect_client(Workload& workload, const std::vector<const Member*>& members) {
  workload.set_members(members);
  workload.reconnect();
}

// Connects a quarter of the clients to the failed leader and a quarter to other members. The rest keep their
// connections.
void LeaderChurn::reconnect_clients(MachineId failed_leader) {
  std::vector<const Member*> others;
  for (const MachineId machine : world_.members()) {
    if (machine != failed_leader) others.push_back(&world_.member(machine));
  }
  if (others.empty()) return;
  for (const auto& workload : world_.workloads()) {
    const uint64_t dice = rng_.below(4);
    if (dice >= 2) continue;
    connect_client(*workload, dice == 0 ? std::vector<const Member*>{&world_.member(failed_leader)} : others);
  }
}

}  // namespace witan::sim
