// VoteGate: keeps a member out of its first election until its seeds have shown no successor (core M20).
//
// The check at the start is not enough. After a power cut, the machines of an old majority may start before their
// network, and hear nothing. The first message of an election shows that the network is back, so the seeds are asked
// then.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "core/node/consensus/succession.h"

namespace witan::node {

class VoteGate {
 public:
  using Yield = Function<void(const founding::ServerReport& successor)>;

  // `yield` runs at most once, if the member must stop. The references must outlive this object.
  VoteGate(const FinderOptions& options, RaftDriver& driver, peer::Peers& peers, Yield yield);

  // Passes a received message to raft. A message of the first election is passed later, or never.
  void receive(raft::Envelope envelope);
  // A member that has known a leader no longer yields.
  void on_leader();

 private:
  enum class State : uint8_t { Closed, Asking, Open, Yielded };

  void ask();
  void on_progress();

  const FinderOptions& options_;
  RaftDriver& driver_;
  peer::Peers& peers_;
  Yield yield_;
  State state_;
  Succession succession_;
  std::optional<Inquiry> inquiry_;
  std::map<MemberId, raft::Envelope> held_;  // the last message of each member; raft tolerates the loss of the others
};

}  // namespace witan::node
