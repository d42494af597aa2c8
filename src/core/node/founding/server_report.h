// ServerReport: the answer of a server to the question of who and where it is (docs/internals/formats/peer.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/founding/lineage.h"
#include "foundation/base/member_id.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::node::founding {

// The limit of each list in a report, and of the addresses that a server asks.
inline constexpr size_t kMostServers = 254;

// A server as it takes part in the founding of a cluster.
struct Founder {
  std::string address;  // of the peer port
  std::string name;
  std::string directory_uuid;

  friend bool operator==(const Founder&, const Founder&) = default;
};

struct ReportedMember {
  MemberId id;
  Founder server;  // without a directory until the member has run

  friend bool operator==(const ReportedMember&, const ReportedMember&) = default;
};

// The span in which the process of a member has known a leader, counted back from the report.
struct ServedSpan {
  int64_t first_ago_ms = 0;
  int64_t last_ago_ms = 0;  // 0: the member knows a leader now

  friend bool operator==(const ServedSpan&, const ServedSpan&) = default;
};

struct ServerReport {
  Founder self;  // a member omits the directory
  std::string datacenter;
  uint64_t cluster_id = 0;           // 0: the server has no data
  size_t expect = 0;                 // the number of founders; 0: the server does not found a cluster
  std::string token;                 // of the cluster that the server would found
  std::vector<std::string> servers;  // the addresses of other servers
  std::vector<Founder> founders;     // by address: the list that the server proposes, or that has founded its cluster
  // The further fields are set only in the call Whereabouts.
  WallTime clock{};
  MemberId id{};
  std::vector<ReportedMember> members{};
  bool caller_is_removed = false;
  std::optional<Lineage> lineage{};    // nullopt: no member, or a cluster that cannot report one, nor the rest
  std::optional<ServedSpan> served{};  // nullopt: the process has known no leader yet
  std::string original{};              // the address of another process of the starting member that has asked

  // For the report of a member. Such a cluster cannot be joined, but it still prevents the start of a second cluster.
  bool is_before_lineages() const { return !lineage; }
  bool serves() const { return served && served->last_ago_ms == 0; }

  friend bool operator==(const ServerReport&, const ServerReport&) = default;
};

std::string encode_report(const ServerReport& report);
// Error: Invalid, also for a bad address or a list above kMostServers.
Result<ServerReport> decode_report(std::string_view json);

}  // namespace witan::node::founding
