// Member: a simulated machine that runs a member of the cluster. Its disk and clock stay when its process ends.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/consul/federation/links.h"
#include "api/etcd/server.h"
#include "api/zookeeper/server.h"
#include "core/node/node.h"
#include "services/discovery/options.h"
#include "simulation/sim/disk.h"
#include "simulation/sim/plan.h"
#include "simulation/sim/system.h"
#include "simulation/sim/verdicts/examination.h"

namespace witan::sim {

// The parts of a world that all its machines and clients share.
struct Context {
  Scheduler& scheduler;
  Network& network;
  const Plan& plan;
  LogSink* log = nullptr;
};

// Returns the options of the member on `machine`, whose initial cluster has the machines `cluster`.
node::Options node_options(const MemberSettings& settings, MachineId machine, const std::vector<MachineId>& cluster);

class Member {
 public:
  static constexpr uint16_t kPeerPort = 2380;
  static constexpr uint16_t kClientPort = 2379;
  static constexpr uint16_t kZookeeperPort = 2181;
  static constexpr uint16_t kConsulPort = 8500;

  // `options` needs no addresses, because the constructor sets those of the machine.
  Member(Context context, MachineId machine, node::Options options, node::Observer& observer, Rng rng);
  ~Member();

  struct Linked {
    discovery::Options registry;                  // only the datacenters and the settings of access control count
    std::vector<api::consul::Links::Seed> seeds;  // without a network
  };
  // Makes later processes serve agents and other datacenters. Requires MemberSettings::consul, and no cluster key.
  void link(const Linked& linked) { linked_ = linked; }
  const Linked& linked() const { return linked_.value(); }

  // Starts a process. The process serves after a while, or ends by itself: see serving() and last_error().
  void start();
  // Ends the process, erases the disk and starts a new member at the same address, which joins the running cluster.
  // `cluster`: the members that the new one asks first; empty: those that the former one was configured with.
  void replace(std::vector<node::Options::Initial> cluster = {});
  // Ends the process, and replaces its data as `witan restore` does. `backup` is a snapshot of a store.
  void restore(const std::string& backup, int64_t revision_bump, const store::RestorePlan& plan, uint64_t seed);
  // Ends the process at once, like kill -9. Written data stays.
  void kill();
  // Cuts the power of the machine: a part of the unsynced data is lost, and connections are not closed.
  void lose_power();
  // The same during the `disk_operations`th disk operation from now.
  void lose_power_after(uint64_t disk_operations);
  // Stops the process cleanly.
  void stop();
  // Stops all loops and disk operations of the process for `span`.
  void pause(Duration span);
  void end_pause();
  // Blocks the loop of the state machine for `span`.
  void block_state(Duration span);

  bool running() const { return process_ != nullptr; }
  bool serving() const;
  Examinee examinee();
  // Deletes the files of the log under the running process. With `is_replaced`, other files get their names.
  void lose_directory(bool is_replaced);
  // Flips a bit of the disk's durable data. The member may then refuse to start, which is not a violation.
  void damage();
  // Returns a copy of the disk's durable data.
  std::unique_ptr<Disk> copy_disk() const { return disk_.durable_image(context_.scheduler); }
  // Ends the process and replaces its data by an older copy. The member may then refuse to run, which is not a
  // violation.
  void put_back(const Disk& copy);
  // Errors about damaged data on a disk that no fault has damaged.
  const std::vector<Error>& corruption_errors() const { return corruption_errors_; }
  // The process has ended because of data that a fault damaged, so a restart would not help.
  bool refuses_to_start() const {
    return damaged_ && !running() && last_error_.has_value() &&
           last_error_->code != Code::Io;  // for example a full disk
  }
  bool damaged() const { return damaged_; }
  const std::optional<Error>& last_error() const { return last_error_; }
  // Requests that the node has not answered yet, and open client connections.
  size_t pending() const;
  size_t connections() const;
  // The largest number of bytes that the process holds for one client connection.
  size_t largest_backlog() const;
  MachineId machine() const { return machine_; }
  const node::Options& options() const { return options_; }
  uint64_t id() const { return id_; }  // 0 until it has started once
  uint64_t cluster_id() const { return cluster_id_; }
  env::Address client_address() const { return {.host = Network::host_of(machine_), .port = kClientPort}; }
  env::Address zookeeper_address() const { return {.host = Network::host_of(machine_), .port = kZookeeperPort}; }
  env::Address consul_address() const { return {.host = Network::host_of(machine_), .port = kConsulPort}; }
  Disk& disk() { return disk_; }
  DiskPace& pace() { return pace_; }
  Clock& clock() { return clock_; }
  void clocks_changed();
  uint64_t starts() const { return processes_.size(); }  // number of processes so far

 private:
  struct Process;

  node::Environment environment(Process& process);
  void prepared(uint64_t number, Result<> result);
  void open();
  void install(Process& process);
  void install_consul(Process& process);
  void install_access_setup(Process& process);
  void serve();
  void end_soon(uint64_t number, std::optional<Error> error);
  void end_process(bool power_lost);

  Context context_;
  const MachineId machine_;
  node::Options options_;
  std::optional<Linked> linked_;
  node::Observer& observer_;
  Rng rng_;
  Disk disk_;
  DiskPace pace_;
  Clock clock_;
  Process* process_ = nullptr;
  std::vector<std::unique_ptr<Process>> processes_;  // ended processes stay, because others may refer to their loops
  std::optional<Error> last_error_;
  std::vector<Error> corruption_errors_;
  bool damaged_ = false;
  uint64_t id_ = 0;
  uint64_t cluster_id_ = 0;
};

}  // namespace witan::sim
