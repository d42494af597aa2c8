// `consul members`, `consul catalog` and `consul services`.
#include <algorithm>
#include <cstdio>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/os/input_file.h"
#include "foundation/wire/json.h"
#include "program/cli/consul_actions.h"
#include "program/cli/terminal.h"
#include "services/mesh/idle_settings.h"

namespace witan::cli {
namespace {

Result<wire::TextMap> pairs_of_flag(const GoFlags& flags, std::string_view name) {
  wire::TextMap out;
  for (const std::string& pair : flags.all(name)) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return fail(Code::Invalid, fmt::format("-{} {}: expected KEY=VALUE", name, pair));
    out[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return out;
}

std::string joined_pairs(const wire::Json& object, std::string_view separator) {
  wire::Texts pairs;
  for (const auto& [key, value] : object.text_map()) pairs.push_back(key + '=' + value);
  return fmt::format("{}", fmt::join(pairs, separator));
}

// Returns the body of a listing. The flags that select its rows become parameters.
Result<std::string> fetch_listing(const ConsulClient& client, const std::string& path, const GoFlags& flags) {
  ConsulUrl url(path);
  for (const std::string_view name : {"filter", "near"}) {
    if (!flags.text(name).empty()) url.with(name, flags.text(name));
  }
  if (flags.is_on("wan")) url.with("wan", "1");
  const wire::TextMap meta = TRY(pairs_of_flag(flags, "node-meta"));
  for (const auto& [key, value] : meta) url.with("node-meta", key + ':' + value);
  return TRY(client.call("GET", url)).body;
}

int report_no_match(const char* things) {
  std::fprintf(stderr, "No %s match the given query - try expanding your search.\n", things);
  return 0;
}

std::string member_status(const wire::Json& member) {
  constexpr const char* kNames[] = {"none", "alive", "leaving", "left", "failed"};
  const auto status = member["Status"].number<size_t>();
  return kNames[status < std::size(kNames) ? status : 0];
}

wire::Texts member_row(const wire::Json& member, bool detailed) {
  const std::string name = member["Name"].text();
  const std::string address = env::Address{member["Addr"].text(), member["Port"].number<uint16_t>()}.text();
  const wire::Json tags = member["Tags"];
  if (detailed) return {name, address, member_status(member), joined_pairs(tags, ",")};
  const bool server = tags["role"].text() == "consul";
  const std::string build = tags["build"].text();
  return {name,
          address,
          member_status(member),
          server ? "server" : "client",
          build.substr(0, build.find(':')),
          tags["vsn"].text(),
          tags["dc"].text(),
          "default",
          server ? "<all>" : "<default>"};
}

struct ServiceToSend {
  std::string name;
  std::string id;
  std::string json;
};

// Reads the services of configuration files. `flag` is the alternative to files.
Result<std::vector<ServiceToSend>> services_in_files(const GoFlags& flags, std::string_view flag, HclReader read) {
  if (flags.arguments.empty() == flags.text(flag).empty()) {
    return fail(Code::Invalid, fmt::format("Error! Give either configuration files or -{}", flag));
  }
  std::vector<ServiceToSend> out;
  for (const std::string& path : flags.arguments) {
    const std::string bytes = TRY(path == "-" ? read_input(path, os::kMaxTextFileMiB) : read.services(path));
    const wire::JsonDocument document(TRY(in_context(path, os::normalize_text(bytes))));
    std::vector<wire::Json> services = document.root()["services"].items();
    if (const wire::Json one = document.root()["service"]) services.push_back(one);
    for (const wire::Json one : services) {
      out.push_back({one["name"].text(), one["id"].text(one["name"].text()), one.encoded()});
    }
    TRY(in_context(path, document.check()));
    if (services.empty()) return fail(Code::Invalid, path + ": expected the key \"service\" or \"services\"");
  }
  return out;
}

}  // namespace

Result<int> consul_members(const ConsulClient& client, const GoFlags& flags) {
  const std::string wanted = flags.text("status");
  if (wanted.find_first_not_of("abcdefghijklmnopqrstuvwxyz|") != std::string::npos) {
    return fail(Code::Invalid, "-status: expected names of statuses, such as alive|left");
  }
  const wire::JsonDocument document(
      TRY(in_context("Error retrieving members", fetch_listing(client, "agent/members", flags))));
  std::vector<wire::Texts> rows = {
      {"Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Partition", "Segment"}};
  if (flags.is_on("detailed")) rows[0] = {"Node", "Address", "Status", "Tags"};
  std::vector<wire::Json> members = document.root().items();
  std::ranges::sort(members, {}, [](const wire::Json& member) {  // the servers first
    return std::pair(member["Tags"]["role"].text() != "consul", member["Name"].text());
  });
  for (const wire::Json member : members) {
    if (wanted.empty() || wanted.contains(member_status(member))) {
      rows.push_back(member_row(member, flags.is_on("detailed")));
    }
  }
  TRY(document.check());
  return rows.size() == 1 ? 2 : print_columns(rows, 2);
}

Result<int> consul_datacenters(const ConsulClient& client, const GoFlags& flags) {
  const wire::JsonDocument document(
      TRY(in_context("Error listing datacenters", fetch_listing(client, "catalog/datacenters", flags))));
  for (const std::string& name : document.root().texts()) print_line(name);
  TRY(document.check());
  return 0;
}

Result<int> consul_nodes(const ConsulClient& client, const GoFlags& flags) {
  const std::string service = flags.text("service");
  const std::string path = service.empty() ? "catalog/nodes" : "catalog/service/" + service;
  const wire::JsonDocument document(TRY(in_context("Error listing nodes", fetch_listing(client, path, flags))));
  const bool detailed = flags.is_on("detailed");
  std::vector<wire::Texts> rows = {{"Node", "ID", "Address", "DC", "TaggedAddresses", "Meta"}};
  for (const wire::Json node : document.root().items()) {
    const std::string id = node["ID"].text();
    rows.push_back({node["Node"].text(), detailed ? id : id.substr(0, id.find('-')), node["Address"].text(),
                    node["Datacenter"].text(), joined_pairs(node["TaggedAddresses"], ", "),
                    joined_pairs(node[service.empty() ? "Meta" : "NodeMeta"], ", ")});
  }
  TRY(document.check());
  for (wire::Texts& row : rows) row.resize(detailed ? 6 : 4);
  return rows.size() == 1 ? report_no_match("nodes") : print_columns(rows, 2);
}

Result<int> consul_services(const ConsulClient& client, const GoFlags& flags) {
  const std::string node = flags.text("node");
  const std::string path = node.empty() ? "catalog/services" : "catalog/node/" + node;
  const wire::JsonDocument document(TRY(in_context("Error listing services", fetch_listing(client, path, flags))));
  std::map<std::string, std::set<std::string>> services;
  for (const auto& [key, value] : (node.empty() ? document.root() : document.root()["Services"]).fields()) {
    const wire::Texts tags = (node.empty() ? value : value["Tags"]).texts();
    services[node.empty() ? std::string(key) : value["Service"].text()].insert(tags.begin(), tags.end());
  }
  TRY(document.check());
  std::vector<wire::Texts> rows;
  for (const auto& [name, tags] : services) {
    rows.push_back({name});
    if (flags.is_on("tags")) rows.back().push_back(fmt::format("{}", fmt::join(tags, ",")));
  }
  return rows.empty() ? report_no_match("services") : print_columns(rows, 6);
}

Result<int> consul_register(const ConsulClient& client, const GoFlags& flags, HclReader read_services) {
  std::vector<ServiceToSend> services = TRY(services_in_files(flags, "name", read_services));
  if (services.empty()) {
    wire::JsonWriter out;
    out.open('{').optional("port", flags.number("port")).optional("tags", flags.all("tag"));
    for (const std::string_view name : {"name", "id", "address", "kind"}) out.optional(name, flags.text(name));
    out.optional("meta", TRY(pairs_of_flag(flags, "meta"))).close('}');
    services.push_back({.name = flags.text("name"), .json = out.take()});
  }
  for (const ServiceToSend& service : services) {
    TRY(in_context(fmt::format("Error registering service \"{}\"", service.name),
                   client.call("PUT", ConsulUrl("agent/service/register"), service.json)));
    const std::string idle = mesh::idle_in_service(wire::JsonDocument(service.json).root());
    if (!idle.empty()) print_error("Warning: " + idle);
    print_line("Registered service: " + service.name);
  }
  return 0;
}

Result<int> consul_deregister(const ConsulClient& client, const GoFlags& flags, HclReader read_services) {
  std::vector<ServiceToSend> services = TRY(services_in_files(flags, "id", read_services));
  if (services.empty()) services.push_back({.id = flags.text("id")});
  for (const ServiceToSend& service : services) {
    TRY(in_context(fmt::format("Error deregistering service \"{}\"", service.id),
                   client.call("PUT", ConsulUrl("agent/service/deregister/" + service.id))));
    print_line("Deregistered service: " + service.id);
  }
  return 0;
}

}  // namespace witan::cli
