#include "api/consul/members/server_report.h"

#include <fmt/format.h>

#include "api/consul/member_client.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::api::consul {
namespace {

void write_founder(wire::JsonWriter& out, const Founder& founder) {
  out.open('{').field("address", founder.address).field("name", founder.name);
  out.field("directory", founder.directory_uuid).close('}');
}

Result<Founder> read_founder(const wire::Json& json) {
  return Founder{.address = TRY(env::parse_address(json["address"].text())).text(),
                 .name = json["name"].text(),
                 .directory_uuid = json["directory"].text()};
}

}  // namespace

std::string encode_report(const ServerReport& report) {
  wire::JsonWriter out;
  write_founder(out.open('{').key("self"), report.self);
  out.field("datacenter", report.datacenter).field("cluster", report.cluster_id).field("expect", report.expect);
  out.field("token", report.token).field("servers", report.servers).key("founders").open('[');
  for (const Founder& founder : report.founders) write_founder(out, founder);
  return out.close(']').close('}').take();
}

Result<ServerReport> decode_report(std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json root = document.root();
  ServerReport report;
  report.self = TRY(read_founder(root["self"]));
  report.datacenter = root["datacenter"].text();
  report.cluster_id = root["cluster"].number<uint64_t>();
  report.expect = root["expect"].number<uint32_t>();
  report.token = root["token"].text();
  for (const std::string& server : root["servers"].texts()) {
    report.servers.push_back(TRY(env::parse_address(server)).text());
  }
  for (const wire::Json& founder : root["founders"].items()) report.founders.push_back(TRY(read_founder(founder)));
  TRY(document.check());
  if (report.servers.size() <= kMostServers && report.founders.size() <= kMostServers) return report;
  return fail(Code::Invalid, fmt::format("the report lists more than {} servers", kMostServers));
}

std::string report_request(std::string_view from) {
  return member_request("GET", fmt::format("{}?from={}", kServerReportPath, wire::url_encode(from)));
}

std::string join_request(const Founder& server, uint64_t former) {
  return member_request("PUT", fmt::format("{}?name={}&address={}&former={:x}", kJoinPath,
                                           wire::url_encode(server.name), wire::url_encode(server.address), former));
}

}  // namespace witan::api::consul
