// ClusterStatus: the state of a cluster, which `witan status` prints as text or JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/member_id.h"
#include "base/time.h"
#include "cli/client_tls.h"
#include "env/address.h"

namespace witan::cli {

// State reported by one member. The members after `error` are only valid if `error` is empty.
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
  std::string refusal;              // error of a read that a majority must confirm; empty after success
  // From /metrics; empty or 0 for etcd, and for releases that do not report them.
  std::string witan_version = {};
  std::string commit = {};
  uint32_t feature_level = 0;
  uint32_t max_feature_level = 0;
  // The time until the first of its certificates and authorities expires, by this machine's clock; none: no TLS.
  std::optional<int64_t> certificate_left_s = {};
  bool refuses_caller = false;  // `error` is a refusal of access control

  bool answers() const { return error.empty(); }
  bool serves() const { return answers() && refusal.empty(); }
};

struct ClusterStatus {
  uint64_t id = 0;  // 0: no endpoint answered
  std::vector<MemberStatus> members;

  const MemberStatus* leader() const;
  // Number of log entries that any member reports as committed and `member` has not applied.
  uint64_t lag(const MemberStatus& member) const;
  // Difference between the clock of `member` and the leader's, or this machine's if there is no leader.
  std::optional<int64_t> clock_ms(const MemberStatus& member) const;
};

// Problems of the cluster, one sentence each; empty if the cluster is healthy.
std::vector<std::string> problems_of(const ClusterStatus& cluster);
// Future problems, which do not change the condition: certificates that expire within 30 days.
std::vector<std::string> warnings_of(const ClusterStatus& cluster);

// State of a cluster. The values are the exit codes of `witan status`; code 2 means wrong usage.
enum class Condition : uint8_t {
  Healthy = 0,
  NotServing = 1,  // no member answers a read that a majority must confirm, or an alarm stops writes
  Degraded = 3,    // the cluster serves its clients, but has a problem
};
Condition condition_of(const ClusterStatus& cluster);

// The state and the problems as text, in complete lines.
std::string text_of(const ClusterStatus& cluster);
// The same as one line of JSON.
std::string json_of(const ClusterStatus& cluster);

// Queries the endpoints, and then all other members that they report. Blocks for a few seconds at most.
ClusterStatus query_cluster(const std::vector<env::Address>& endpoints, const ClientTls& tls = {},
                            const std::string& token = {});

// Returns a token for query_cluster(), or the refusal of a member. The token is empty if no member has judged the
// password, also because access control is off. `user` is NAME:PASSWORD.
Result<std::string> token_for_status(const std::vector<env::Address>& endpoints, const ClientTls& tls,
                                     std::string_view user);

// As env::parse_address(), but also accepts https://.
Result<env::Address> parse_client_url(std::string_view url);

// Returns one line for each row, with aligned columns. No row may be empty.
std::string table(const std::vector<std::vector<std::string>>& rows);

}  // namespace witan::cli
