// Member records, which are stored in raft's configuration (core M1a, M2), and the planning of membership changes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/client.h"
#include "core/peer/peer.h"
#include "core/raft/raft.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::node {

// Content of raft::Member::info, which raft does not interpret.
struct MemberRecord {
  uint32_t number = 0;         // 1 to 254, different for each member
  std::string directory_uuid;  // of the first data directory that used this id; empty until then
  std::string name;            // empty until the member has started once
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;
  std::string zookeeper;  // "host:port" for ZooKeeper clients; empty: none
  // ZooKeeper's election port for the first of peer_urls; 0: none was configured. It is only shown to clients; nothing
  // listens on it.
  uint16_t election_port = 0;
  std::string moved_to = {};  // the peer URL that the member last published, unless peer_urls had it then (core M1e)
  MemberWishes wishes = {};
  std::vector<MemberId> predecessors = {};  // as in MemberInfo, the oldest first
  bool has_cluster_file = false;  // `peer_urls` then follow the member, and a removal bars its name (core M17)

  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

Blob encode(const MemberRecord& record);
Result<MemberRecord> decode_member(std::string_view bytes);
MemberRecord record_of(const raft::Member& member);  // CHECKs that member.info can be decoded
// True if `id` is a learner that waits to replace a voter.
bool is_spare(const raft::Configuration& configuration, MemberId id);
// Returns the value for `present.moved_to` after the member has published `published`.
std::string unlisted_url(const MemberRecord& present, const MemberRecord& published);

// Computes a member id as etcd does: the first eight bytes of the SHA-1 of the sorted peer URLs, the cluster token and,
// for members added to a running cluster, the time in seconds. The id is computed once and stored (core M1).
uint64_t make_member_id(std::vector<std::string> peer_urls, std::string_view token, int64_t added_at_s);
// Computes the cluster id as etcd does: the first eight bytes of the SHA-1 of the initial members' sorted ids.
uint64_t make_cluster_id(std::vector<uint64_t> member_ids, std::string_view token);

struct InitialMember {
  std::string name;
  std::string peer_url;
  uint32_t number = 0;  // set for all members or for none; if for none, numbers follow the order of the names
  bool learner = false;
  std::string zookeeper = {};  // as in MemberRecord, if it is known at this time
  uint16_t election_port = 0;
  std::string directory_uuid = {};
};
// The configuration with which every initial member starts. Equal inputs give equal bytes on every member.
raft::Configuration initial_configuration(const std::vector<InitialMember>& members, std::string_view token);

std::vector<MemberInfo> list_members(const raft::Configuration& configuration);
std::vector<peer::PeerRecord> peer_records(const raft::Configuration& configuration);

// Data that plan_change() needs besides the configuration.
struct ChangeContext {
  WallTime now;
  std::string token;
  std::vector<raft::Progress> progress;  // `recently_active`: answered since the change was requested (core M5b)
  MemberId self;                         // the leader
  raft::Index last_index;
  size_t max_learners = 1;
  bool reachable = true;   // whether added members could connect to this one
  bool bars_names = true;  // false for a removal by the list of wanted members, which that list may undo
};
struct PlannedChange {
  raft::Configuration target;
  MemberId subject;
};
// Returns the configuration after the change, or the reason why the change is rejected.
std::expected<PlannedChange, MemberFailure> plan_change(const raft::Configuration& now, const MemberChange& change,
                                                        const ChangeContext& context);
// Plans a learner with the name, the directory and the peer URL of `newcomer`. Another member may still be listed at
// that URL, because an address is no identity. Errors: TooManyLearners, NumbersUsedUp.
std::expected<PlannedChange, MemberFailure> plan_newcomer(const raft::Configuration& now, MemberRecord newcomer,
                                                          const ChangeContext& context);

}  // namespace witan::node
