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

using node::founding::ServerReport;

// Both return the bytes for MemberClient::call(). `former` is the removed member whose data the server has, or 0.
std::string report_request(std::string_view from);
std::string join_request(const Founder& server, uint64_t former);

}  // namespace witan::api::consul
