// Strangers: connections of processes that are not members to the members' peer ports: scanners, members of other
// clusters, removed members and attackers. Nothing that they send may affect the members (core M1, M10).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "core/raft/types.h"
#include "foundation/base/chain.h"
#include "foundation/base/rng.h"
#include "foundation/env/network.h"
#include "simulation/sim/member.h"
#include "simulation/sim/system.h"
#include "simulation/verify/violation.h"

namespace witan::sim {

class World;

class Strangers {
 public:
  // Strangers claim terms above this limit. Elections of a world never reach the limit.
  static constexpr uint64_t kHighestElectedTerm = 1'000'000;

  Strangers(World& world, Context context, MachineId machine, Rng rng);
  ~Strangers();
  Strangers(const Strangers&) = delete;
  Strangers& operator=(const Strangers&) = delete;

  // Connects to the peer port of `member`, sends greetings, messages, random bytes or nothing, and closes the
  // connection after a while.
  void visit(MachineId member);
  // Sends a vote request with `term` to `member`, with `claimed` as the sender's id.
  void claim_term(MachineId member, MemberId claimed, raft::Term term);
  // Closes all connections and opens no new ones.
  void close();
  // Returns the violations found since the last call: forbidden answers of members.
  std::vector<verify::Violation> take_violations() { return findings_.take(); }

 private:
  class Visit;

  void connect(env::Network& network, MachineId member, Chain data, bool answers_allowed);
  void visit_with_wrong_key(MachineId member);
  Chain random_messages(MachineId member);
  Chain random_bytes();
  MemberId random_sender();
  raft::Term implausible_term();
  void erase_later(uint64_t visit);

  World& world_;
  Rng rng_;
  Pause pause_;
  Clock clock_;
  Loop loop_;
  std::unique_ptr<env::Network> network_;
  std::unique_ptr<env::Network> wrong_key_;  // null if the members share no cluster key
  std::map<uint64_t, std::unique_ptr<Visit>> visits_;
  uint64_t last_visit_ = 0;
  verify::Findings findings_;
  bool closed_ = false;
};

}  // namespace witan::sim
