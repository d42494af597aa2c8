// Machine: runs what `witan serve --cluster` runs, without the APIs. The file names the founders m1 to m3, and one
// seed. Unlike a sim::Member, a machine can change its address.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/node/founding/arrival.h"
#include "core/node/observer.h"
#include "simulation/sim/member.h"

namespace witan::sim::machines {

class Machine final : private node::Observer {
 public:
  static constexpr Duration kReplaceAfter = seconds(4);

  Machine(Context context, std::string name, MachineId address, Rng rng);
  ~Machine() override;

  void start();
  void kill();
  void lose_power();
  // Both end the process first.
  void wipe();
  void move_to(MachineId address);
  // Deletes all files of the log, and lets the process run on.
  void lose_directory();
  // Gives this machine, which has not run yet, a snapshot of the disk of `original`.
  void copy_disk_of(const Machine& original);
  // All later starts have the setting --restore-from.
  void set_restores() { restores_ = true; }
  // For all later starts, the cluster file is older than a day.
  void age_cluster_file() { file_created_.ms -= 2 * node::founding::kFirstDay / milliseconds(1); }
  // Sets --may-found true for all later starts, or removes the setting.
  void allow_late_bootstrap(bool allows) { may_bootstrap_late_ = allows; }
  // Ends the process, and makes the member a new cluster, as `witan recover` does. Returns the id of that cluster.
  uint64_t recover();
  // Restarts the machine once with a --recover that names this machine and `cluster`.
  void restart_as_survivor(uint64_t cluster);
  // True if the last such start has ended without a recovery, because the majority runs.
  bool has_rejected_recovery() const { return has_rejected_recovery_; }
  // Sets the answer that this machine gets for the seed, until the next call.
  void set_dns(std::vector<std::string> hosts) { dns_ = std::move(hosts); }
  void set_wanted(const std::set<std::string>& names);
  // If a member runs here, writes `key`, and calls `acknowledged` after a success, with the id of the cluster and the
  // revision of the write.
  void write(const std::string& key, Function<void(uint64_t, store::Revision)> acknowledged);

  const std::string& name() const { return name_; }
  MachineId address() const { return address_; }
  bool runs() const { return process_ != nullptr; }
  // The error with which a process has ended. A removal is none.
  const std::string& failure() const { return failure_; }
  // The reason for which the process does not run its member (Node::check_start()); empty if there is none.
  const std::string& obstacle() const { return obstacle_; }
  // True if any process of this machine has known a leader.
  bool has_served() const { return has_served_; }
  // The further functions describe the running member, and return nothing without one.
  MemberId id() const;
  const raft::Configuration& members() const { return members_; }
  bool has(const std::string& key) const;
  Examinee examinee();

 private:
  struct Process;

  void open();
  void start_member();
  // Ends the process in an event of its own, because its own code calls this function.
  void end_soon(const std::string& failure);
  void end(bool power_lost);

  void applied(const raft::Entry& /*entry*/, const store::Store& /*store*/,
               const store::ChangeBatchPtr& /*changes*/) override {}
  void replaced(raft::Index /*index*/, const store::Store& store) override { store_ = &store; }
  void raft_status(const raft::Status& status) override { has_served_ = has_served_ || status.leader != kNoMember; }
  void configuration(const raft::Configuration& configuration) override { members_ = configuration; }

  const Context context_;
  const std::string name_;
  MachineId address_;
  Rng rng_;
  Disk disk_;
  DiskPace pace_;
  Clock clock_;
  std::vector<std::string> dns_;
  std::set<std::string> wanted_;
  std::vector<std::unique_ptr<Process>> processes_;  // ended ones stay, because the network refers to their loops
  Process* process_ = nullptr;
  const store::Store* store_ = nullptr;
  raft::Configuration members_;
  std::string failure_;
  std::string obstacle_;
  WallTime file_created_ = clock_.wall();
  uint64_t abandoned_cluster_ = 0;  // for the next start
  bool has_rejected_recovery_ = false;
  bool may_bootstrap_late_ = false;
  bool restores_ = false;
  bool has_served_ = false;
};

}  // namespace witan::sim::machines
