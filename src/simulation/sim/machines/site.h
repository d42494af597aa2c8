// Site: the machines of one cluster with their network, supervisor, DNS and clients. The episodes of a World act on a
// site, which checks the rules one-cluster, kept, tokens, hold and repaired (world.h).
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "simulation/sim/machines/machine.h"
#include "simulation/sim/verdicts/expectation.h"
#include "simulation/sim/world.h"

namespace witan::sim::machines {

class Site {
 public:
  static constexpr size_t kFounders = 3;
  static constexpr size_t kMachines = 5;
  static constexpr MachineId kAddresses = 9;  // few, so that machines often get the former address of another
  static constexpr MachineId kLastAddress = kAddresses + kMachines;  // those above kAddresses are for strangers

  explicit Site(const Plan& drawn);

  Machine& any_wanted() { return machines[rng.below(wanted)]; }
  // Adds a machine that DNS and the supervisor do not know. Requires: number < kMachines.
  Machine& add_stranger(const std::string& name, size_t number);
  std::vector<std::string> present_addresses() const;
  void note(const std::string& event);
  // Keeps only the first violation, because the later ones follow from it.
  void violate(const char* rule, const std::string& what);

  // Lets time pass. Returns false after `most`, or after a violation.
  bool run_until(Duration most, Function<bool()> is_done);
  void run_for(Duration span);
  // Heals the network, waits for the repair of the cluster, and checks its writes and its verdict.
  void settle();
  // Waits for the verdict on the cluster of `asked`, as the wanted machines give it.
  void expect(Machine& asked, const Expectation& expected);

  // The present cluster has lost writes, and another one takes its place. Its revisions must be higher, and it must
  // accept no write for the time `hold`.
  void begin_history(Duration hold);

  // Faults that lose no disk.
  void move(Machine& machine);
  void partition();
  void disturb();

  const Plan plan;
  Rng rng = Rng(plan.seed).fork("machines");
  Scheduler scheduler{rng.fork("scheduler"), plan.random_order};
  Network network{scheduler, rng.fork("network"), plan.network};
  Journal journal{scheduler};
  std::deque<Machine> machines;
  size_t wanted = 0;                   // the first machines are in the list of members
  size_t supervised = 0;               // the first machines are started whenever they have ended
  const Machine* shunned = nullptr;    // gets no writes
  const Machine* sole_seed = nullptr;  // DNS has only this machine
  std::vector<std::string> acknowledged;
  uint64_t cluster = 0;      // that may acknowledge writes; at first, that of the first write
  bool is_first_day = true;  // of the cluster file
  Verdict verdict;

 private:
  Context context(MachineId number) { return {scheduler, network, plan, journal.of(number)}; }
  void tick();
  std::set<std::string> wanted_names() const;
  void write();
  bool is_repaired(const Machine& machine) const;
  bool all_wanted(Function<bool(const Machine&)> holds) const;

  std::deque<Machine> strangers_;
  uint64_t writes_ = 0;
  store::Revision highest_revision_;  // of all acknowledged writes
  store::Revision highest_former_;    // of those in earlier histories
  Instant held_until_;
};

}  // namespace witan::sim::machines
