// LeaderChurn: makes several leaders in a row fail soon after their elections, and lets the failed leaders return. Each
// new leader depends on votes and entries that members acknowledged shortly before, so the checkers detect a member
// that has lost a vote or an entry. The kind and the moment of each failure are random. Other voters fail, disks stall
// and clients reconnect at random, too.
//
// At most a minority of the voters has failed at a time, apart from voters that are restarted. Every fault ends by
// itself (docs/internals/guarantees/faults.md, leader churn).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "foundation/base/rng.h"
#include "simulation/sim/observer.h"
#include "simulation/sim/operator.h"

namespace witan::sim {

class Nemesis;
class Member;
class Workload;
class World;

class LeaderChurn final : private Observer::RaftListener {
 public:
  LeaderChurn(World& world, Operator& cluster_operator, Nemesis& nemesis, Rng rng);
  ~LeaderChurn() override;

  // Starts a sequence of up to ten leader failures, unless a sequence is in progress or there is no leader.
  void begin();
  // Starts a sequence in which the leader usually transfers its leadership, and the next leader does not fail.
  void begin_with_transfer();
  // Ends the sequence and brings all failed members back.
  void stop();

 private:
  // CutOff: isolated; Deaf: receives nothing; Mute: sends nothing.
  enum class Failure : uint8_t { CutOff, Deaf, Mute, Paused, Crashed };
  // When the leadership of a new leader ends. Commit: at one of the leader's first commits.
  enum class Moment : uint8_t { AtOnce, Soon, Commit, Later };
  struct FailedMember {
    MachineId machine = 0;
    Failure failure = Failure::CutOff;
    bool disk_stalled = false;
  };

  // Observer::RaftListener
  void raft_status(MachineId machine, const raft::Status& raft_status) override;
  void committed() override;

  // ---- The sequence
  void begin(size_t leaders);
  void next_step();
  void finish();
  // Runs `task` after `span`, unless the sequence has reached its next step by then.
  template <class What>
  void later_in_step(Duration span, What task);

  // ---- One leader: on_new_leader(), end_leadership(), then fail_leader() or a transfer
  void on_new_leader(MachineId leader);
  Moment draw_moment();
  void end_leadership(MachineId leader);
  void on_successor_campaigns(MachineId successor);
  void fail_leader(MachineId leader, bool during_transfer);
  Failure draw_failure(bool during_transfer);

  // ---- Other voters
  void fail_other_voters(MachineId leader);
  void isolate_voters(MachineId leader);

  // ---- Failed members
  size_t max_failed() const;
  bool has_failed(MachineId machine) const;
  void recover(MachineId machine);
  void recover_oldest();
  void set_blocked(const FailedMember& member, bool blocked);
  void restore_network(MachineId machine);
  void end_disk_stall(MachineId machine);

  // ---- Clients
  void reconnect_clients(MachineId failed_leader);
  void connect_clients_to_old_leader(MachineId old_leader);
  static void connect_client(Workload& workload, const std::vector<const Member*>& members);

  World& world_;
  Operator& operator_;
  Nemesis& nemesis_;
  Rng rng_;

  // Leaders of the sequence whose leadership has not ended; 0: no sequence is in progress.
  size_t leaders_left_ = 0;
  uint64_t step_ = 0;              // number of the current step, so that tasks of earlier steps are ignored
  uint64_t term_ = 0;              // term of the newest leader that was elected
  bool mostly_transfers_ = false;  // most leaders of this sequence transfer their leadership
  // The moments at which most leaders of this sequence fail, used in turn.
  std::optional<std::array<Moment, 2>> preferred_moments_;

  std::deque<FailedMember> failed_;  // the oldest failure first
  MachineId last_failed_leader_ = 0;

  // A leader that is asked to transfer its leadership; 0: none.
  MachineId transferring_ = 0;
  bool slow_network_ = false;  // the network is slow during the transfer

  // A leader that failed during its transfer. Clients connect to it after this number of commits of its successor.
  MachineId old_leader_ = 0;
  size_t commits_until_clients_ = 0;

  // A leader that fails after this number of commits.
  MachineId failing_ = 0;
  size_t commits_until_failure_ = 0;
};

}  // namespace witan::sim
