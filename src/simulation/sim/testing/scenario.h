// Scenario: a simulated cluster (World) whose events are written in a test instead of drawn from a seed:
//
//   Scenario world;
//   Client client = world.client(1);
//   client.put("a", "1").expect_ok();
//   world.member(world.leader()).lose_power();
//   client.put("a", "2").expect_unknown();
//
// At its end, each scenario heals all faults, calls World::wait_for_rest(), and runs all checkers. Violations are
// reported as GoogleTest failures.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "simulation/sim/channel.h"
#include "simulation/sim/etcd.h"
#include "simulation/sim/lease_holder.h"
#include "simulation/sim/program.h"
#include "simulation/sim/world.h"
#include "simulation/sim/zookeeper_client.h"

namespace witan::sim {

class Scenario;

// A call in progress or its answer. Each expect_...() runs the world until the answer has arrived, and then checks the
// answer.
class Answer {
 public:
  struct Slot {
    std::optional<RpcResult> result;
    verify::CallOutcome outcome = verify::CallOutcome::Unknown;
    verify::Reply reply;  // for KV calls
  };
  Answer(Scenario& scenario, std::shared_ptr<Slot> slot) : scenario_(&scenario), slot_(std::move(slot)) {}

  bool arrived() const { return slot_->result.has_value(); }
  Answer& expect_ok();
  Answer& expect_failed();   // certainly not applied
  Answer& expect_unknown();  // the client cannot know whether it was applied
  Answer& expect_error(std::string_view text);
  // Checks that no answer arrives within `span`.
  Answer& expect_none_for(Duration span);
  // Check the answer to a read of one key: its value, or that the key does not exist.
  Answer& expect_value(std::string_view value);
  Answer& expect_nothing();
  int64_t revision();  // requires an Ok answer
  const verify::Reply& reply() { return wait().reply; }
  const std::string& message();

 private:
  const Slot& wait();

  Scenario* scenario_;
  std::shared_ptr<Slot> slot_;
};

// A watch on its own stream. The checkers examine its messages at the end of the scenario.
class Watch {
 public:
  Watch(Scenario& scenario, std::string name) : scenario_(&scenario), name_(std::move(name)) {}
  // Run the world until the watch has received `count` events, or a message of the kind.
  Watch& expect_events(size_t count);
  Watch& expect(verify::WatchMessage::Kind kind);
  Watch& ask_progress();
  const verify::WatchAttachment& attachment() const;
  size_t events() const;

 private:
  Scenario* scenario_;
  std::string name_;
};

class Client {
 public:
  // A client that connects to `member` only.
  Client(Scenario& scenario, MachineId member, int number);

  Answer put(std::string key, std::string value, int64_t lease = 0);
  Answer get(std::string key);
  Answer get_locally(std::string key);  // serializable
  Answer get_at(std::string key, int64_t revision);
  Answer erase(std::string key);
  Answer call(verify::Operation operation, bool serializable = false);
  // Sends `puts` puts one after the other, to ten keys with the prefix `key`, with unique values.
  void fill(size_t puts, const std::string& key = "fill/");
  Answer compact(int64_t revision);
  Answer lock(std::string_view name, int64_t lease) {
    return rpc("/v3lockpb.Lock/Lock", etcd::encode_lock(name, lease), seconds(30));
  }
  Answer unlock(std::string_view key) { return rpc("/v3lockpb.Lock/Unlock", etcd::encode_unlock(key)); }
  Answer revoke(int64_t lease) { return rpc("/etcdserverpb.Lease/LeaseRevoke", etcd::encode_lease_id(lease)); }
  // Grants a lease with this id and never renews it.
  Answer grant(int64_t lease, int64_t ttl_s) {
    return rpc("/etcdserverpb.Lease/LeaseGrant", etcd::encode_grant(lease, ttl_s));
  }
  Answer remove_member(uint64_t id) { return rpc("/etcdserverpb.Cluster/MemberRemove", etcd::encode_member_id(id)); }
  Answer rpc(std::string path, std::string request, Duration patience = seconds(8));
  Watch watch(verify::WatchAttachment wanted);
  // Grants a lease that is kept alive until it is abandoned.
  LeaseHolder& lease(int64_t id, int64_t ttl_s);
  // Sets the timeout of later calls.
  Client& patience(Duration span) {
    patience_ = span;
    return *this;
  }
  Channel& channel() { return *channel_; }

 private:
  Scenario* scenario_;
  const int number_;
  Duration patience_ = seconds(8);
  Channel* channel_;
};

// A session's request in progress, or its answer.
class ZnodeAnswer {
 public:
  struct Slot {
    bool arrived = false;
    std::optional<verify::ZnodeReply> reply;  // nullopt: lost with the connection
  };
  ZnodeAnswer(Scenario& scenario, std::shared_ptr<Slot> slot) : scenario_(&scenario), slot_(std::move(slot)) {}

  bool arrived() const { return slot_->arrived; }
  ZnodeAnswer& expect(verify::ZnodeError error);
  ZnodeAnswer& expect_ok() { return expect(verify::ZnodeError::Ok); }
  ZnodeAnswer& expect_lost();
  const verify::ZnodeReply& reply();

 private:
  Scenario* scenario_;
  std::shared_ptr<Slot> slot_;
};

// A ZooKeeper client with one session.
class Session {
 public:
  // Returns when the session is open. The client connects to any of `members`.
  Session(Scenario& scenario, const std::vector<MachineId>& members, Duration timeout, int number);

  ZnodeAnswer create(std::string path, bool ephemeral = false);
  ZnodeAnswer set(std::string path);  // sets a unique value
  ZnodeAnswer exists(std::string path, bool watch = false);
  ZnodeAnswer watch(std::string path, bool recursive);  // adds a persistent watch
  ZnodeAnswer sync();
  ZnodeAnswer ask(verify::ZnodeRequest request);
  // Sets the members for the next connection.
  void set_members(const std::vector<MachineId>& members);
  int64_t id() const { return client_->id(); }
  ZookeeperClient& client() { return *client_; }

 private:
  Scenario* scenario_;
  std::string name_;
  ZookeeperClient* client_;
};

class Scenario {
 public:
  // `change` alters the plan: sizes, timeouts, speeds. Returns when the members serve requests.
  explicit Scenario(size_t members = 3, const std::function<void(Plan&)>& change = [](Plan&) {});
  // Heals all faults, waits until the world is quiescent, and runs the checkers.
  ~Scenario();

  Client client(MachineId member) { return Client(*this, member, ++clients_); }
  Session session(const std::vector<MachineId>& members, Duration timeout) {
    return Session(*this, members, timeout, ++clients_);
  }
  // A process that uses the C++ client library, and connects to any member. Its session is closed at the end.
  Program& program(Duration ttl);
  Member& member(MachineId machine) { return world_.member(machine); }
  // Adds a member through `by`, as a learner or a voter, and starts it.
  MachineId join(Client& by, bool learner = true);
  World& world() { return world_; }

  // The leader. Runs the world until there is one.
  MachineId leader();
  // The nth member that is not the leader.
  MachineId follower(size_t n = 0);
  // Blocks all messages between the two groups, in both directions, until heal_network().
  void partition(const std::vector<MachineId>& here, const std::vector<MachineId>& there);
  void partition_one_way(MachineId from, MachineId to) { world_.network().block(from, to); }
  // Isolates a member or a client from all members.
  void isolate(MachineId machine);
  void heal_network() { world_.network().unblock_all(); }
  void run_for(Duration span) { world_.run_for(span); }
  template <class Done>
  bool run_until(Done done, Duration patience = seconds(60)) {
    return world_.run_until(std::move(done), patience);
  }
  // Transfers the leadership to `machine`, unless it is the leader already.
  void transfer_leadership(MachineId machine);
  // Runs the world until another member than `machine` is the leader.
  MachineId wait_for_other_leader(MachineId machine);
  // Runs the world until the member has applied all committed entries.
  void wait_for(MachineId machine);
  // Starts the member if it does not run, and waits for it.
  void bring_back(MachineId machine);
  // All members lose power at the same time and are started again.
  void lose_all_power();
  // Skips the checkers at the end, for scenarios with faults that may lose acknowledged writes (core M8).
  void skip_checkers() { run_checkers_ = false; }
  bool lease_exists(int64_t lease) { return !world_.observer().lease_ends().contains(lease); }

 private:
  friend class Client;
  friend class Answer;
  friend class Watch;
  friend class Session;

  void finish_and_check();
  void finish_programs();

  World world_;
  bool run_checkers_ = true;
  int clients_ = 0;
  int watches_ = 0;
  uint64_t written_ = 0;
  std::vector<std::unique_ptr<Channel>> channels_;
  std::vector<std::unique_ptr<LeaseHolder>> leases_;
  std::vector<std::unique_ptr<ZookeeperClient>> sessions_;
  std::vector<std::unique_ptr<Program>> programs_;
  std::map<std::string, std::pair<Channel*, Channel::StreamKey>> streams_;
};

// For the constructor of Scenario: short logs, so that followers soon need snapshots.
inline void often_snapshotted(Plan& plan) {
  plan.settings.snapshot_entries = 10;
  plan.settings.keep_entries = 0;
  plan.settings.segment_bytes = 4096;
}

}  // namespace witan::sim
