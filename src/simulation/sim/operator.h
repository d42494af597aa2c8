// Operator: the simulated administrator of a cluster. It adds, promotes, replaces and removes members, transfers
// leadership and compacts. It sends the requests that etcdctl sends. After a lost answer it reads the member list to
// find the result.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "foundation/base/rng.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/etcd.h"

namespace witan::sim {

class World;

class Operator {
 public:
  Operator(World& world, Rng rng);
  ~Operator();

  // Starts a random membership change, unless a change is in progress.
  void change_members();
  // Replaces a machine by a new one at the same address, unless a change is in progress. In clusters of more
  // than three members, another member can meanwhile reach only the replaced machine.
  void replace_member();
  // Removes `machine` right after the members `killed` were killed. The removal must be refused, because the remaining
  // members would have no quorum (core M5).
  void remove_during_outage(MachineId machine, const std::vector<MachineId>& killed);
  // Transfers leadership to a random member. Returns its machine, or 0 if there is no leader.
  MachineId move_leader();
  // Returns false if there is no leader.
  bool move_leader(MachineId successor);
  void compact();
  // From now on, repairs the differences between the member list and the running machines: starts added members and
  // stops removed ones.
  void repair_members();
  bool busy() const { return busy_; }
  void disconnect() {
    channel_->quit();
    to_leader_->quit();
  }

 private:
  using Members = std::vector<etcd::MemberItem>;
  // The member list of one member. Unless `certain`, the list may be old or contain uncommitted changes.
  struct MemberList {
    Members members;
    bool certain = false;

    const etcd::MemberItem* find(std::string_view peer_url) const;
    const etcd::MemberItem* find(uint64_t id) const;
  };

  // Requests the member list until a list is certain, until `enough` returns true, or for `tries` retries.
  void read_members(int tries, Function<bool(const MemberList&)> enough, Function<void(MemberList)> done);
  void read_members(int tries, Function<void(MemberList)> done);

  // ---- Additions
  void add(MachineId machine, Function<void(bool)> done);
  void start_added(MachineId machine);
  void start_replacement(MachineId machine);
  void promote_later(MachineId machine);
  void promote(uint64_t id, int tries);

  // ---- Removals
  void remove_random_member();
  void confirm_removal(uint64_t id, Function<void(bool)> done);
  void stop_removed(MachineId machine);
  void isolate_other_member(MachineId replaced);
  // Reports a finding if the asked member gave up a removal that the cluster has done (core M5).
  void check_removal(uint64_t id, Instant asked, const RpcResult& result);

  void request(std::string path, std::string message, Function<void(RpcResult)> done);
  // Gives the next call of the channel a new token of root, in a world whose tokens expire.
  void renew_token(Channel& channel);
  void later(Duration least, Duration most, Task task);

  World& world_;
  Rng rng_;
  int64_t tokens_ = 0;  // signed so far
  std::unique_ptr<Channel> channel_;
  std::unique_ptr<Channel> to_leader_;
  bool busy_ = false;                     // a membership change is in progress
  std::set<uint64_t> replaced_;           // ids of members whose machines were replaced
  std::set<uint64_t> removal_requested_;  // ids of members whose removal was requested
};

}  // namespace witan::sim
