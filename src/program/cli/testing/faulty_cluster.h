// FaultyCluster: complete members with etcd's API and metrics, each on a machine of its own, on virtual time. The
// cluster is also the RequestSender of a command on the machine kOperator.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "foundation/env/testing/network.h"
#include "foundation/env/testing/test_loop.h"
#include "program/cli/send_requests.h"

namespace witan::cli::testing {

using env::testing::MachineId;

class FaultyCluster final : public RequestSender {
 public:
  static constexpr MachineId kOperator = 100;

  // Starts the voters on the machines 1 to `voters`, then a spare that replaces no voter, and a plain learner.
  FaultyCluster(MachineId voters, uint64_t seed);
  ~FaultyCluster() override;

  MachineId voters() const { return voters_; }
  MachineId size() const { return voters_ + 2; }
  static std::string name_of(MachineId machine) { return "n" + std::to_string(machine); }
  static env::Address address_of(MachineId machine) { return {env::testing::Network::host_of(machine), 2379}; }

  // ---- Faults. Each does nothing to a member that was killed.
  void kill(MachineId machine);
  void freeze(MachineId machine);
  void hang_disk(MachineId machine);
  env::testing::Network& network() { return network_; }

  // ---- The true state, without the network of the operator
  // The machine of the leader with the highest term; 0: none.
  MachineId leader() const;
  // True if a write at any member succeeds within `patience`.
  bool accepts_write(Duration patience);
  // Removes a member through the leader.
  void remove(MachineId machine);

  std::vector<ServerReply> send(const std::vector<env::Address>& servers, const std::vector<ServerRequest>& requests,
                                Duration timeout) override;
  Instant now() const override { return loop_.now(); }
  void pause(Duration span) override { loop_.run_for(span); }

 private:
  struct Member;

  void start(MachineId machine, uint64_t seed);

  const MachineId voters_;
  env::testing::TestLoop loop_;
  env::testing::Network& network_;
  std::unique_ptr<env::Network> operator_network_;
  std::map<MachineId, std::unique_ptr<Member>> members_;  // without the killed members
};

}  // namespace witan::cli::testing
