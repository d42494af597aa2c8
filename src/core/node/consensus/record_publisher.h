// RecordPublisher: publishes this member's name, URLs and directory UUID in the membership after a start. Repeats the
// request until the committed configuration contains the record.
#pragma once

#include <optional>

#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/membership.h"
#include "core/node/ports/member_calls.h"
#include "foundation/base/function.h"
#include "foundation/env/loop.h"

namespace witan::node {

class RecordPublisher {
 public:
  RecordPublisher(RaftDriver& driver, MemberCalls& calls, MembershipServer& membership)
      : driver_(driver), calls_(calls), membership_(membership) {}
  ~RecordPublisher();

  // Runs `done` when the committed configuration contains the record.
  void publish(MemberRecord self, Task done);
  // Publishes the record of a member with a cluster file again, if the configuration has another address. A member that
  // returns to an earlier address finds that address in its own log, and learns of the last one only from the leader.
  void on_configuration();

 private:
  void try_again();
  // Takes the recorded role of a spare over, because a start without --spare must not make a further voter (core M12).
  void stay_spare();
  void send(bool address_recorded);
  bool is_published() const;  // apart from the peer address
  // Requires is_published(). The start does not wait for the wishes.
  bool are_wishes_recorded() const;
  bool is_address_recorded() const;

  RaftDriver& driver_;
  MemberCalls& calls_;
  MembershipServer& membership_;
  std::optional<MemberRecord> record_;  // set until it is published
  MemberRecord own_;
  Task done_;
  env::TimerId timer_ = 0;
};

}  // namespace witan::node
