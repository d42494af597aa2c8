#include "api/consul/members/server_report.h"

#include <fmt/format.h>

#include "api/consul/member_client.h"
#include "foundation/wire/url.h"

namespace witan::api::consul {

std::string report_request(std::string_view from) {
  return member_request("GET", fmt::format("{}?from={}", kServerReportPath, wire::url_encode(from)));
}

std::string join_request(const Founder& server, uint64_t former) {
  return member_request("PUT", fmt::format("{}?name={}&address={}&former={:x}", kJoinPath,
                                           wire::url_encode(server.name), wire::url_encode(server.address), former));
}

}  // namespace witan::api::consul
