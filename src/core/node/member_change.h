// MemberChange: the changes of the cluster's membership that clients can request, and their results.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/member_id.h"
#include "foundation/base/time.h"

namespace witan::node {

// The settings of a member by which the leader changes the cluster without an operator (core M12, M13).
struct MemberWishes {
  // When a learner gets a vote.
  enum class Vote : uint8_t { ByOperator, WhenCaughtUp, AsSpare };

  Vote vote = Vote::ByOperator;
  uint32_t replace_after_ms = 0;  // of a spare: the silence of a voter after which the spare takes its place
  std::string zone;
  uint32_t leader_priority = 0;

  friend bool operator==(const MemberWishes&, const MemberWishes&) = default;
};

struct MemberInfo {
  MemberId id;
  std::string name;                      // empty: the member has not started yet
  std::vector<std::string> peer_urls;    // with scheme
  std::vector<std::string> client_urls;  // empty: the member has not started yet
  bool is_learner = false;
  uint32_t number = 0;         // 1 to 254
  std::string zookeeper;       // "host:port" for ZooKeeper clients; empty: none
  uint16_t election_port = 0;  // from a reconfig, only shown to clients; 0: none
  bool is_spare = false;       // not sent to other members
  // The voters whose place this member has taken as a spare (core M12). Not sent to other members.
  std::vector<MemberId> predecessors = {};
};

struct AddMember {
  std::vector<std::string> peer_urls;
  bool learner = false;
  bool by_itself = false;  // the member has asked, so a higher limit of learners applies. Not sent to other members
};
struct RemoveMember {
  MemberId id;
};
struct UpdateMember {
  MemberId id;
  std::vector<std::string> peer_urls;
};
struct PromoteMember {
  MemberId id;
};
// A change of several members, which are given by number: ZooKeeper's `reconfig`.
struct JoiningMember {
  // The number of an existing member, which is then changed, or a number higher than all that were ever used.
  uint32_t number = 0;
  std::vector<std::string> peer_urls;  // a member that has all of these keeps its other URLs, too
  std::string zookeeper;
  bool learner = false;
  uint16_t election_port = 0;  // as in MemberInfo
  friend bool operator==(const JoiningMember&, const JoiningMember&) = default;
};
struct ReplaceMembers {
  std::vector<JoiningMember> joining;
  std::vector<uint32_t> leaving;  // a number in both lists stays; unknown numbers are ignored
  bool whole = false;             // members that are not in `joining` are removed
  std::optional<uint64_t> expected_version;
  bool needs_ready_joiners = false;  // each must answer and have caught up. Not sent to other members
  friend bool operator==(const ReplaceMembers&, const ReplaceMembers&) = default;
};
using MemberChange = std::variant<AddMember, RemoveMember, UpdateMember, PromoteMember, ReplaceMembers>;

enum class MemberFailure : uint8_t {
  NotFound,
  IdExists,
  PeerUrlExists,
  BadUrls,
  NotLearner,
  LearnerNotReady,
  TooManyLearners,
  NumbersUsedUp,     // there are 254 members, or the requested number is taken or invalid (core M1a)
  NotEnoughStarted,  // the change would leave too few started voters for a quorum
  Unhealthy,         // the leader is not connected to a quorum
  ChangeInProgress,
  VersionMismatch,  // the membership no longer has the expected version
  NoLeader,
  Timeout,
  Stopping,
  Denied,  // the caller lacks the right; never sent between members
};
struct MembersChanged {
  std::vector<MemberInfo> members;  // after the change, with the version and time that the next View contains
  uint64_t version = 0;
  WallTime changed;
  MemberId subject;  // the member added or changed
  uint64_t term = 0;
};

}  // namespace witan::node
