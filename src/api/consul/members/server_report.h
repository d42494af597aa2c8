// The requests by which the servers of `consul agent` find each other, on the peer port (formats/peer.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/consul/members/member_setup.h"

namespace witan::api::consul {

// GET, with the caller's peer address in the parameter `from`. The answer is a ServerReport.
inline constexpr std::string_view kServerReportPath = "/v1/internal/server/report";
// PUT, with the parameters `name` and `address`. After status 200 the cluster has a new learner with this address. Any
// other answer says why the caller must ask again.
inline constexpr std::string_view kJoinPath = "/v1/internal/server/join";
// The body of that status 200 if a spare has replaced the member in the parameter `former`. The caller must then
// become a spare, so that the number of voters stays the same.
inline constexpr std::string_view kJoinAsSpare = "spare";
// The limit of each list in a report, and of the addresses that a server asks.
inline constexpr size_t kMostServers = 254;

struct ServerReport {
  Founder self;  // a member omits the directory
  std::string datacenter;
  uint64_t cluster_id = 0;           // 0: the server has no data
  size_t expect = 0;                 // the number of founders; 0: the server does not found a cluster
  std::string token;                 // of the cluster that the server would found
  std::vector<std::string> servers;  // the addresses of other servers
  std::vector<Founder> founders;     // by address: the list that the server proposes, or that has founded its cluster

  friend bool operator==(const ServerReport&, const ServerReport&) = default;
};

std::string encode_report(const ServerReport& report);
// Error: Invalid, also for a bad address or a list above kMostServers.
Result<ServerReport> decode_report(std::string_view json);

// Both return the bytes for MemberClient::call(). `former` is the removed member whose data the server has, or 0.
std::string report_request(std::string_view from);
std::string join_request(const Founder& server, uint64_t former);

}  // namespace witan::api::consul
