// `consul intention`
#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "program/cli/connection_advice.h"
#include "program/cli/mesh/actions.h"
#include "program/cli/terminal.h"
#include "services/mesh/intentions.h"

namespace witan::cli {
namespace {

constexpr std::string_view kIntentionsPath = "connect/intentions";

Result<> check_pair(const GoFlags& flags) {
  if (flags.arguments.size() != 2) return fail(Code::Invalid, "Must specify two arguments: source and destination");
  return {};
}

Result<ConsulUrl> url_of_pair(std::string_view endpoint, const GoFlags& flags) {
  TRY(check_pair(flags));
  ConsulUrl url(fmt::format("{}/{}", kIntentionsPath, endpoint));
  return url.with("source", flags.arguments[0]).with("destination", flags.arguments[1]);
}

// The arguments are an id, or a source and a destination.
Result<ConsulUrl> url_of_intention(const GoFlags& flags) {
  if (flags.arguments.size() != 1) return url_of_pair("exact", flags);
  return ConsulUrl(fmt::format("{}/{}", kIntentionsPath, flags.arguments[0]));
}

std::string intention_line(wire::Json in) {
  return fmt::format("{} => {} ({})", in["SourceName"].text(), in["DestinationName"].text(), in["Action"].text());
}

Result<std::string> intention_of_flags(const GoFlags& flags) {
  if (flags.is_on("allow") && flags.is_on("deny"))
    return fail(Code::Invalid, "Only one of -allow or -deny may be specified.");
  TRY(check_pair(flags));
  if (flags.text("allow") == "false" && !flags.is_on("deny")) {
    return fail(Code::Invalid, "-allow=false would allow the connections, as in Consul: use -deny");
  }
  wire::TextMap meta;
  for (const std::string& pair : flags.all("meta")) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return fail(Code::Invalid, "-meta must have the form KEY=VALUE");
    meta[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  wire::JsonWriter out;
  out.open('{').field("SourceName", flags.arguments[0]).field("DestinationName", flags.arguments[1]);
  return out.field("Action", flags.is_on("deny") ? "deny" : "allow").field("Meta", meta).close('}').take();
}

// Checks all files first, so that a mistake in a later file creates nothing.
Result<std::vector<std::string>> intentions_in_files(const GoFlags& flags, HclReader read) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "-file needs at least one file");
  if (flags.is_on("allow") || flags.is_on("deny") || !flags.all("meta").empty())
    return fail(Code::Invalid, "-file excludes -allow, -deny and -meta; set Action and Meta in the file");
  std::vector<std::string> bodies;
  for (const std::string& path : flags.arguments) {
    const std::string bytes = TRY(read_input(path, 1));
    bodies.push_back(TRY(read.text(path, bytes)));
    const wire::JsonDocument intention(bodies.back());
    TRY(in_context(path, mesh::read_intention(intention.root())));
    TRY(in_context(path, intention.check()));
  }
  return bodies;
}

}  // namespace

// As in Consul, an error has the exit code 2, because 1 means that the connection is denied.
Result<int> consul_intention_check(const ConsulClient& client, const GoFlags& flags) {
  const Result<ConsulUrl> url = url_of_pair("check", flags);
  const Result<ConsulAnswer> answer = url ? client.call("GET", *url) : url.error();
  if (!answer) {
    print_error("Error checking the connection: " + answer.error().message);
    print_advice(advice_for_consul(flags, client, answer.error()));
    return 2;
  }
  const bool allowed = wire::JsonDocument(answer->body).root()["Allowed"].flag();
  print_line(allowed ? "Allowed" : "Denied");
  return allowed ? 0 : 1;
}

Result<int> consul_intention_create(const ConsulClient& client, const GoFlags& flags, HclReader read) {
  const std::vector<std::string> bodies =
      flags.is_on("file") ? TRY(intentions_in_files(flags, read)) : std::vector{TRY(intention_of_flags(flags))};
  for (const std::string& body : bodies) {
    const wire::JsonDocument intention(body);
    const wire::Json in = intention.root();
    ConsulUrl exact(fmt::format("{}/exact", kIntentionsPath));
    exact.with("source", in["SourceName"].text()).with("destination", in["DestinationName"].text());
    const bool replaces = flags.is_on("replace") && client.call("GET", exact).has_value();
    TRY(in_context(fmt::format("Error creating intention \"{}\"", intention_line(in)),
                   replaces ? client.call("PUT", exact, body) : client.call("POST", ConsulUrl(kIntentionsPath), body)));
    print_line((replaces ? "Updated: " : "Created: ") + intention_line(in));
  }
  return 0;
}

Result<int> consul_intention_delete(const ConsulClient& client, const GoFlags& flags) {
  const ConsulUrl url = TRY(url_of_intention(flags));
  // The API also reports success for a pair without an intention, which would hide a typing error.
  TRY(in_context("Error deleting the intention", client.call("GET", url)));
  TRY(in_context("Error deleting the intention", client.call("DELETE", url)));
  return print_line("Intention deleted.");
}

Result<int> consul_intention_get(const ConsulClient& client, const GoFlags& flags) {
  const ConsulUrl url = TRY(url_of_intention(flags));
  const wire::JsonDocument answer(TRY(in_context("Error reading the intention", client.call("GET", url))).body);
  const wire::Json in = answer.root();
  std::vector<std::vector<std::string>> rows = {{"Source:", in["SourceName"].text()},
                                                {"Destination:", in["DestinationName"].text()},
                                                {"Action:", in["Action"].text()},
                                                {"ID:", in["ID"].text()}};
  if (in["Description"]) rows.push_back({"Description:", in["Description"].text()});
  for (const auto& [key, value] : in["Meta"].text_map()) rows.push_back({fmt::format("Meta[{}]:", key), value});
  rows.push_back({"Created At:", in["CreatedAt"].text()});
  return print_columns(std::move(rows), 2);
}

Result<int> consul_intention_list(const ConsulClient& client, const GoFlags& flags) {
  const std::string body =
      TRY(in_context("Failed to retrieve the intentions list", client.call("GET", ConsulUrl(kIntentionsPath)))).body;
  if (flags.text("format") == "json") return print_indented(body);
  const wire::JsonDocument answer(body);
  std::vector<std::vector<std::string>> rows = {{"ID", "Source", "Action", "Destination", "Precedence"}};
  for (const wire::Json one : answer.root().items()) {
    rows.push_back({one["ID"].text(), one["SourceName"].text(), one["Action"].text(), one["DestinationName"].text(),
                    one["Precedence"].encoded()});
  }
  if (rows.size() > 1) return print_columns(std::move(rows), 2);
  print_error("There are no intentions.");
  return 2;
}

Result<int> consul_intention_match(const ConsulClient& client, const GoFlags& flags) {
  if (flags.arguments.empty()) return fail(Code::Invalid, "Must specify one argument: the name of a service");
  if (flags.is_on("source") && flags.is_on("destination"))
    return fail(Code::Invalid, "Only one of -source or -destination may be specified");
  ConsulUrl url(fmt::format("{}/match", kIntentionsPath));
  url.with("by", flags.is_on("source") ? "source" : "destination").with("name", flags.arguments[0]);
  const wire::JsonDocument answer(TRY(in_context("Error matching the connection", client.call("GET", url))).body);
  for (const auto& [name, matches] : answer.root().fields()) {
    for (const wire::Json one : matches.items()) print_line(intention_line(one));
  }
  return 0;
}

}  // namespace witan::cli
