// Nemesis: injects faults into a world at random times, at the rates of the plan. Each fault ends by itself, or
// World::heal() ends it. docs/internals/guarantees/faults.md lists the limits of the faults.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/rng.h"
#include "simulation/sim/leader_churn.h"
#include "simulation/sim/operator.h"

namespace witan::sim {

class World;

class Nemesis {
 public:
  Nemesis(World& world, Operator& cluster_operator, Rng rng);

  void start();
  void stop();

  // ---- For LeaderChurn
  // Kills the process or cuts the power of the machine. The machine is started again after a while.
  void crash(MachineId machine);
  // Counts a fault of this kind and writes it to the journal.
  void record(const std::string& fault, MachineId machine);

 private:
  void tick();
  // True at random, on average `rate` times in 100 seconds.
  bool draw(int rate);
  MachineId random_member();
  Member* random_running_member();  // null if the drawn member does not run
  void restart_later(MachineId machine);
  // True if the other voters are a quorum whichever voter is lost.
  bool can_lose_any_voter() const;

  // Each function injects its kinds of faults at random, at the rates of the plan.
  void disturb_processes();
  void disturb_disks();
  void disturb_network();
  void change_clock();
  void administer();  // membership changes, leadership transfers, leader churn and compactions
  void replace_or_remove_member();
  void reconnect_client();
  void disturb_client_machines();
  void send_stranger();  // a process that is not a member connects to a peer port

  void lose_power();
  // Crashes all members, and keeps them down until outage_end_.
  void begin_outage();
  void damage_disk();
  void copy_disk();
  void restore_old_copy();
  void partition();
  void cut_off(MachineId client);
  void hold_messages(MachineId client, bool requests, bool answers, Duration span);
  Duration random_clock_offset();
  void remove_during_outage();

  World& world_;
  Operator& operator_;
  Rng rng_;
  LeaderChurn churn_;
  bool stopped_ = false;
  Instant outage_end_{0};
  bool disk_damaged_ = false;  // a disk was damaged or replaced by an old copy, which happens at most once per world
  struct Copy {
    MachineId machine = 0;
    uint64_t member = 0;  // the id of the member that the copy was taken from
    std::unique_ptr<Disk> disk;
    std::set<MachineId> voters;
    Instant due;
  };
  std::optional<Copy> copy_;  // the copy that will replace the machine's data
};

}  // namespace witan::sim
