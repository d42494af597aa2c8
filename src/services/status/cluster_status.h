// ClusterStatus: the facts about a cluster, from which verdict.h derives what is wrong. No I/O.
//
// The caller asks each member for its state, and fills one MemberStatus for each.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/member_id.h"
#include "foundation/base/time.h"

namespace witan::health {

// A member reports this text in MemberStatus::errors while its log accepts no writes.
inline constexpr std::string_view kDiskHangs = "the disk of the log hangs";
// Precedes kDiskHangs if the cause is a lost directory (core G5).
inline constexpr std::string_view kDirectoryLost = "the data directory was deleted or replaced";
// A part of an error of a member that accepts no writes of clients yet.
inline constexpr std::string_view kWritesHeld = "writes are held after a restore";
// An alarm is reported as in etcd: "memberID:123 alarm:NOSPACE".
inline constexpr std::string_view kAlarmOfMember = "memberID:";
inline constexpr std::string_view kAlarmKind = " alarm:";
// A gRPC header with any value. A learner serves MemberList and Authenticate if the call has this header.
inline constexpr std::string_view kInquiryHeader = "witan-inquiry";

// The connections that one member has opened to another member.
struct Link {
  std::optional<bool> works;     // nullopt: the member does not report the state
  std::optional<int64_t> pongs;  // answered pings since the start of the member
};

// One limit of the quota of a prefix.
struct PrefixUsage {
  std::string prefix;    // printable
  std::string resource;  // "bytes", "keys" or "memory"
  int64_t used = 0;
  int64_t limit = 0;
};

// The CAs of the cluster file with which a member has started, each as an opaque id.
struct Trust {
  std::string oldest;
  std::string newest;
  std::string signer;  // `oldest` or `newest`

  bool has_two() const { return oldest != newest; }
  friend auto operator<=>(const Trust&, const Trust&) = default;
};

// A port of a member for the clients of ZooKeeper or Consul.
struct ClientPort {
  uint16_t number = 0;
  std::string error{};  // why this machine cannot connect; empty if it can, or has not tried
};

// The addresses of servers of other clusters, by the hexadecimal ids of those clusters.
using OtherClusters = std::map<std::string, std::set<std::string>>;

// State reported by one member. The fields after `error` are only valid if `error` is empty.
struct MemberStatus {
  MemberId id = kNoMember;  // kNoMember: unknown, because the endpoint did not answer
  std::string name;         // empty: the member has not started yet
  std::string address;      // the address of the request
  bool learner = false;
  std::string error;           // the reason if there was no usable answer
  bool other_cluster = false;  // the member belongs to another cluster
  std::string version;         // of etcd's API
  MemberId leader = kNoMember;
  uint64_t term = 0;
  uint64_t committed = 0;  // log index
  uint64_t applied = 0;
  int64_t revision = 0;
  int64_t size = 0;                 // bytes
  int64_t in_use = 0;               // bytes
  int64_t quota = 0;                // bytes; 0: no quota
  std::optional<int64_t> clock_ms;  // difference between its clock and this machine's; positive: ahead
  std::vector<std::string> errors;  // errors reported by the member, unchanged
  std::string refusal;              // the error of a linearizable read; empty after success
  // From /metrics; empty or 0 for etcd, and for releases that do not report them.
  std::string witan_version = {};
  std::string commit = {};
  uint32_t feature_level = 0;
  uint32_t max_feature_level = 0;
  // The time until the first of its own certificates expires, by this machine's clock; none: no TLS.
  std::optional<int64_t> certificate_left_s = {};
  bool refuses_caller = false;  // `error` is a refusal of access control
  double slow_syncs = 0;        // the share of the last writes of its log that were slow
  bool listed = true;           // false: an endpoint that is not in the list of members, or there is no list
  bool access_trial = false;    // access control is on trial
  bool dns_token_unusable = false;
  std::string unprotected_peer_port = {};  // the port, if any process can act as a member there; else empty
  bool spare = false;                      // a learner that stands by to replace a failed voter
  std::optional<uint64_t> durable = {};    // the last index on its disk
  std::optional<int64_t> disk_free = {};   // bytes
  std::optional<int64_t> backup_age_s = {};
  std::vector<MemberId> stalled_followers = {};  // they acknowledge none of the entries of this leader
  std::optional<bool> backup_known = {};
  std::map<MemberId, Link> links = {};
  std::map<MemberId, std::string> zones = {};  // of all members that have a zone
  std::vector<PrefixUsage> prefixes = {};
  std::string metrics_error = {};  // the reason if the request for the metrics got no answer

  bool fails_tls = false;  // `error` is a failure of TLS that lasts until a file or a flag changes
  std::optional<int64_t> authority_left_s = {};  // as certificate_left_s, for its CAs
  std::optional<Trust> trust = {};               // none: no cluster file, or an earlier release
  std::vector<std::string> unreached_datacenters = {};
  bool replication_fails = false;  // only on the leader of a secondary datacenter
  bool may_found = false;          // after the loss of its disk
  OtherClusters others_at_seeds = {};
  std::set<std::string> seeds_with_other_key = {};
  std::set<std::string> datacenters_with_other_primary = {};
  bool missing_at_seeds = false;
  bool may_restore = false;                          // as may_found, with the backup of --restore-from
  int64_t stamps_ahead_s = 0;                        // only on the leader: of new writes, to the clocks
  std::optional<int64_t> process_memory_limit = {};  // bytes; see os::process_memory_limit()
  std::string remote = {};  // the IP address and port that answered, because `address` may be the name of all members
  int64_t voters = 0;       // of the cluster; 0: not reported
  int64_t disk_size = 0;    // bytes
  std::optional<int64_t> free_inodes = {};  // none: the file system has no such limit
  int64_t open_files = 0;
  int64_t max_files = 0;
  std::optional<int64_t> history_bytes = {};
  int64_t own_quota = 0;    // bytes; applies when this member leads; 0: none, or not reported
  int64_t hold_left_s = 0;  // after a restore
  bool backup_is_download = false;
  bool serves_plain_clients = false;  // at a port for clients, although other ports have TLS
  bool mesh_cannot_sign = false;
  std::optional<int64_t> mesh_signer_left_s = {};
  std::string contradicted_datacenter = {};          // the cluster's, if the member's own setting names another one
  std::map<std::string, std::string> settings = {};  // those that must agree, by name
  std::set<std::string> lasting_warnings = {};       // the names of those that are raised
  // Other processes, such as "agent silent", and prepared queries, such as "query local_token".
  std::map<std::string, int64_t, std::less<>> counts = {};
  std::map<std::string, ClientPort> client_ports = {};  // by the name of the API

  bool reports(std::string_view text) const { return std::ranges::count(errors, text) > 0; }
  bool votes() const { return listed && !learner; }
  bool answers() const { return error.empty(); }
  bool serves() const { return answers() && refusal.empty(); }
  bool accepts_clients_of(const std::string& api) const {
    return answers() && client_ports.contains(api) && client_ports.at(api).error.empty();
  }
};

struct ClusterStatus {
  uint64_t id = 0;  // 0: no endpoint answered
  std::vector<MemberStatus> members;
  // The servers that share the name of an endpoint with the members.
  OtherClusters others_at_name = {};
  std::vector<MemberStatus> refusing_at_name = {};  // their cluster is unknown, because they reject the credentials

  const MemberStatus* leader() const;
  // Number of log entries that any member reports as committed and `member` has not applied.
  uint64_t lag(const MemberStatus& member) const;
  // Difference between the clock of `member` and the median of the members' clocks. With an even number of clocks, this
  // machine's clock decides.
  std::optional<int64_t> clock_ms(const MemberStatus& member) const;
  // 0 if the members are not known.
  int voters() const;
  // True if the member answers but stores no entries: its disk hangs, or the leader gets no acknowledgements from it.
  bool is_stalled(const MemberStatus& member) const;
  // The age of the newest backup that any member knows; nullopt if there is none.
  std::optional<int64_t> backup_age_s() const;
  // False if the cluster has had no backup since its founding or restore. Nullopt: the members do not report it.
  std::optional<bool> backup_known() const;
  // True if the newest backup is a download by a program that does not report whether it has stored the file.
  bool backup_is_download() const;
  // Empty if the member has no zone, or if no member reports zones.
  std::string zone_of(const MemberStatus& member) const;
  // Chooses the source for replicated data, of which a lagging member has an old version. Returns the member with the
  // highest applied index among those that have answered and for which `has_data` is true; null if there is none.
  const MemberStatus* newest_where(bool (*has_data)(const MemberStatus&)) const;
  bool is_on_trial() const { return std::ranges::any_of(members, &MemberStatus::access_trial); }
  // The number of voters that must return before a quorum stores entries; 0 or less if none.
  int missing_voters() const;
  int quorum() const { return voters() / 2 + 1; }
  // True if a quorum has confirmed the read of a member.
  bool serves_reads() const;
  // The number of further voters that may fail, in the worst case, without a loss of the quorum; negative if the quorum
  // is lost. Requires voters() > 0.
  int failures_survived() const;
};

// The name of the member; without one, its id or its address.
std::string name_of(const MemberStatus& member);
// "leader", "follower", "learner", "spare", "no leader" or "unreachable".
std::string_view role_of(const MemberStatus& member);
// "+3 ms", "-12.5 s"
std::string clock_text(int64_t ms);

// As in `witan member list`.
std::string hex_id(uint64_t id);

// Returns the reason why it is unsafe to stop `member`. Returns an empty string if a quorum of other voters serves
// reads, has the log up to the index `stored` on disk, and has a leader or can elect one. The member must
// also not be the last one that accepts the clients of ZooKeeper or Consul while the ports of others fail.
std::string obstacle_to_stop(const ClusterStatus& cluster, const MemberStatus& member, uint64_t stored);

}  // namespace witan::health
