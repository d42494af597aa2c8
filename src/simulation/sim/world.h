// World: a whole cluster with its clients, disks, network, clocks and faults, in one thread on virtual time. A seed
// determines all events, so the same seed always gives the same world, event by event.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "simulation/sim/history.h"
#include "simulation/sim/journal.h"
#include "simulation/sim/member.h"
#include "simulation/sim/observer.h"
#include "simulation/sim/plan.h"
#include "simulation/sim/strangers.h"
#include "simulation/sim/system.h"
#include "simulation/sim/workload.h"
#include "simulation/verify/violation.h"

namespace witan::sim {

class ZookeeperClient;
class Nemesis;
class Operator;
class SpareKeeper;

// The result of a world.
struct Verdict {
  std::vector<verify::Violation> violations;
  std::map<std::string, uint64_t> counts;  // operations, faults and paths, by name
  Duration virtual_time{0};
  uint64_t events = 0;
  uint64_t hash = 0;
};

class World final : private Observer::Machines {
 public:
  explicit World(Plan plan);
  ~World() override;

  // Runs all phases of a drawn world: start, faults, healing, rest and checks.
  Verdict run();

  // ---- Single steps, for scenarios and fault injectors
  void start();
  // Runs until `done` returns true, for `patience` at most. Returns the last result of `done`.
  template <class Done>
  bool run_until(Done done, Duration patience) {
    const Instant end = scheduler_.now() + patience;
    while (!done()) {
      if (!scheduler_.step(end)) return done();
    }
    return true;
  }
  void run_for(Duration span) {
    run_until([] { return false; }, span);
  }
  // Ends all faults and starts all members that should run.
  void heal();
  // Waits after heal() until no client waits for an answer and all members have the same state. Returns a violation if
  // that takes longer than `patience`.
  std::optional<verify::Violation> wait_for_rest(Duration patience);
  // Requires wait_for_rest(). Disconnects all clients, and checks that members keep no connection or request of them.
  std::vector<verify::Violation> disconnect_clients();
  // Runs the checkers on everything that was recorded.
  std::vector<verify::Violation> run_checkers();

  Scheduler& scheduler() { return scheduler_; }
  Network& network() { return network_; }
  Observer& observer() { return observer_; }
  Journal& journal() { return journal_; }
  History& history() { return history_; }
  const Plan& plan() const { return plan_; }
  Context context(MachineId machine);

  // ---- Members. Machines are numbered from 1; 0 means none.
  std::vector<MachineId> members() const;  // those that should run, in order
  Member& member(MachineId machine) { return *members_.at(machine); }
  MachineId next_machine() const { return last_machine_ + 1; }
  MachineId add_machine();                // for a joining member; does not start the member
  void stop_for_good(MachineId machine);  // the machine is never started again
  void leave_running(MachineId machine);  // for a removed member, which must stop by itself (core M7)
  void replace(MachineId machine);        // by a new member at the same address, with an empty disk
  bool should_run(MachineId machine) const { return should_run_.contains(machine); }
  MachineId leader() const { return observer_.leader(); }
  MachineId machine_of(uint64_t member_id) const override;
  // Creates the clients of the plan. Does not start them.
  void make_workloads();
  // Passes the addresses of the members that should run to all clients.
  void update_endpoints();
  std::unique_ptr<Channel> make_channel();
  // Creates a ZooKeeper client on the channel's loop. The channel must outlive the client.
  std::unique_ptr<ZookeeperClient> make_zookeeper_client(Channel& channel, std::string name);

  Strangers& strangers() { return *strangers_; }
  // Checks that members hold a bounded number of bytes for each client that does not read.
  void check_backlogs();
  size_t most_backlog() const { return most_backlog_; }
  // Violations that other parts of the simulator report while the world runs.
  verify::Findings& findings() { return findings_; }

  void count(const std::string& what, uint64_t n = 1) { counts_[what] += n; }
  std::vector<std::unique_ptr<Workload>>& workloads() { return workloads_; }

 private:
  const Disk* disk_of(MachineId machine) const override;
  std::vector<MachineId> machines() const override;

  node::Options member_options(MachineId machine) const;
  std::vector<env::Address> endpoints() const;
  // Describes the first thing that is missing for a state of rest; "" if nothing is.
  std::string missing_for_rest();
  std::string member_missing_for_rest();
  std::string lease_of_program() const;
  bool can_learn_removal(MachineId machine) const;
  void start_stopped_members();
  void run_recovered();
  std::vector<verify::Violation> check_sessions();
  std::vector<verify::Violation> check_members();
  std::vector<verify::Violation> check_stamps();
  std::vector<verify::Violation> check_strangers();
  std::vector<verify::Violation> check_library();
  std::vector<verify::Violation> check_consul();
  void count_everything();
  void count_library();
  void count_consul();

  const Plan plan_;
  Rng rng_;
  Scheduler scheduler_;
  Network network_;
  Journal journal_;
  Observer observer_;
  History history_;
  std::map<MachineId, std::unique_ptr<Member>> members_;
  std::set<MachineId> should_run_;
  std::set<MachineId> left_running_;
  MachineId last_machine_ = 0;
  MachineId last_client_ = 1000;
  std::vector<std::unique_ptr<Workload>> workloads_;
  std::unique_ptr<Channel> setup_channel_;  // only in worlds with access control
  std::unique_ptr<Strangers> strangers_;
  std::unique_ptr<Operator> operator_;
  std::unique_ptr<SpareKeeper> spare_keeper_;  // only with Plan::replace_after
  std::unique_ptr<Nemesis> nemesis_;
  Instant end_of_faults_{0};
  Instant recovered_ = Instant::never();  // set by run_recovered()
  size_t most_backlog_ = 0;
  std::map<std::string, uint64_t> counts_;
  verify::Findings findings_;
};

}  // namespace witan::sim
