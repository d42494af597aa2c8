// Workload: clients that use the cluster during faults, and record all answers in a History.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/rng.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/history.h"

namespace witan::sim {

// Prefixes and keys that the workloads use.
inline constexpr std::string_view kKeyPrefix = "k/";
inline constexpr std::string_view kRegister = "r";  // used only by plain reads, writes and compare-and-set
inline constexpr std::string_view kLockPrefix = "lock/";
inline constexpr std::string_view kElectionPrefix = "election/";
// Keys that programs use through the client library. The rules of its recipes cover their changes.
inline constexpr std::string_view kLibraryPrefix = "library/";
// Keys of the guests in worlds with access control.
inline constexpr std::string_view kGuestPrefix = "/g/";
// Keys that use up the memory quota.
inline constexpr std::string_view kFillerPrefix = "filler/";
// The parent of all ZooKeeper nodes of a world. It exists before the first ZooKeeper client starts.
inline constexpr std::string_view kZnodeRoot = "/n";
// The keys of Consul's KV entries, and the keys of sessions, locks and services.
inline constexpr std::string_view kConsulRoot = "/consul/";
inline constexpr std::string_view kRegistryRoot = "/witan/";
// The maximum drift of a member's clock, in either direction, in parts per thousand.
inline constexpr int64_t kMaxDrift = 30;

// The outcome of a call that may change data (core P2).
verify::CallOutcome outcome_of(const RpcResult& result, verify::Failure* failure = nullptr);

class Workload {
 public:
  Workload(Context context, MachineId machine, std::string name, History& history, Rng rng)
      : context_(context), name_(std::move(name)), history_(history), rng_(std::move(rng)),
        channel_(context, machine, rng_.fork("channel")) {}
  virtual ~Workload() = default;

  virtual void start() = 0;
  // Starts no new operations. Operations in progress complete.
  virtual void stop() { stopping_ = true; }
  // Returns "" if no operation is in progress and all expected events have arrived; otherwise a description of what is
  // missing. Called repeatedly after the faults have ended.
  virtual std::string unfinished(const verify::Truth& truth) const = 0;
  // Called after World::wait_for_rest().
  virtual void finish() {}
  const std::string& name() const { return name_; }
  // Sets the members to connect to from the next connection on.
  virtual void set_members(const std::vector<const Member*>& members) {
    std::vector<env::Address> endpoints;
    for (const Member* member : members) endpoints.push_back(member->client_address());
    channel_.set_endpoints(std::move(endpoints));
  }
  virtual void reconnect() { channel_.reconnect(); }
  // Ends the client for good.
  virtual void quit() { channel_.quit(); }
  void pause(Duration span) { channel_.pause(span); }
  void end_pause() { channel_.end_pause(); }
  void set_drift(int64_t ppm) { channel_.set_drift(ppm); }
  void set_skew(Duration skew) { channel_.set_skew(skew); }
  MachineId machine() const { return channel_.machine(); }

 protected:
  Instant now() const { return context_.scheduler.now(); }
  void later(Duration least, Duration most, Task task) {
    channel_.loop().call_at(channel_.now() + Duration(rng_.between(least.count(), most.count())), std::move(task));
  }
  Context context_;
  const std::string name_;
  History& history_;
  Rng rng_;
  Channel channel_;
  bool stopping_ = false;
};

std::unique_ptr<Workload> make_kv_client(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_watcher(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_lease_client(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_lock_client(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_candidate(Context context, MachineId machine, int number, History& history, Rng rng);
// Uses the C++ client library.
std::unique_ptr<Workload> make_library_client(Context context, MachineId machine, int number, History& history,
                                              Rng rng);
// Use one recipe of the library each, with keys below kLibraryPrefix. They record in History::recipe.
std::unique_ptr<Workload> make_messaging_client(Context context, MachineId machine, int number, History& history,
                                                Rng rng);
std::unique_ptr<Workload> make_task_client(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_configuration_client(Context context, MachineId machine, int number, History& history,
                                                    Rng rng);
std::unique_ptr<Workload> make_placement_client(Context context, MachineId machine, int number, History& history,
                                                Rng rng);
std::unique_ptr<Workload> make_mirror_client(Context context, MachineId machine, int number, History& history, Rng rng);
// Requires MemberSettings::memory_quota.
std::unique_ptr<Workload> make_quota_filler(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_greedy_client(Context context, MachineId machine, int number, History& history, Rng rng);
// Uses both protocols.
std::unique_ptr<Workload> make_deaf_client(Context context, MachineId machine, int number, History& history, Rng rng);
// Use the ZooKeeper protocol.
std::unique_ptr<Workload> make_znode_client(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_znode_lock_client(Context context, MachineId machine, int number, History& history,
                                                 Rng rng);
// Use Consul's HTTP API.
std::unique_ptr<Workload> make_consul_writer(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_consul_reader(Context context, MachineId machine, int number, History& history, Rng rng);
std::unique_ptr<Workload> make_consul_locker(Context context, MachineId machine, int number, History& history, Rng rng);

}  // namespace witan::sim
