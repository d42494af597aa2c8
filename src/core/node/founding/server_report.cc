#include "core/node/founding/server_report.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "foundation/env/address.h"
#include "foundation/wire/json.h"

namespace witan::node::founding {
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

int64_t read_milliseconds(const wire::Json& json) {
  constexpr uint64_t kLatestClock = uint64_t{1} << 50;  // so that no difference of clocks overflows
  return static_cast<int64_t>(std::min(json.number<uint64_t>(), kLatestClock));
}

}  // namespace

std::string encode_report(const ServerReport& report) {
  wire::JsonWriter out;
  write_founder(out.open('{').key("self"), report.self);
  out.field("datacenter", report.datacenter).field("cluster", report.cluster_id).field("expect", report.expect);
  out.field("token", report.token).field("servers", report.servers).key("founders").open('[');
  for (const Founder& founder : report.founders) write_founder(out, founder);
  out.close(']').optional("clock", std::max<int64_t>(report.clock.ms, 0)).optional("id", report.id.value);
  out.optional("removed", report.caller_is_removed).key("members").open('[');
  for (const ReportedMember& member : report.members) {
    write_founder(out.open('{').field("id", member.id.value).key("server"), member.server);
    out.close('}');
  }
  out.close(']').optional("original", report.original);
  if (report.lineage) out.key("lineage").raw(encode_lineage(*report.lineage));
  if (const std::optional<ServedSpan>& served = report.served)
    out.key("served").open('{').field("first", served->first_ago_ms).field("last", served->last_ago_ms).close('}');
  return out.close('}').take();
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
  report.clock.ms = read_milliseconds(root["clock"]);
  if (root["lineage"]) report.lineage = TRY(decode_lineage(root["lineage"].encoded()));
  if (const wire::Json served = root["served"])
    report.served = ServedSpan{read_milliseconds(served["first"]), read_milliseconds(served["last"])};
  if (root["original"]) report.original = TRY(env::parse_address(root["original"].text())).text();
  report.id = MemberId(root["id"].number<uint64_t>());
  report.caller_is_removed = root["removed"].flag();
  for (const std::string& server : root["servers"].texts()) {
    report.servers.push_back(TRY(env::parse_address(server)).text());
  }
  for (const wire::Json& founder : root["founders"].items()) report.founders.push_back(TRY(read_founder(founder)));
  for (const wire::Json& member : root["members"].items()) {
    Founder server = TRY(read_founder(member["server"]));
    report.members.push_back({MemberId(member["id"].number<uint64_t>()), std::move(server)});
  }
  TRY(document.check());
  if (std::max({report.servers.size(), report.founders.size(), report.members.size()}) <= kMostServers) return report;
  return fail(Code::Invalid, fmt::format("the report lists more than {} servers", kMostServers));
}

}  // namespace witan::node::founding
