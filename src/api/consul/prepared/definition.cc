#include "api/consul/prepared/definition.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <re2/re2.h>

#include "api/consul/reply.h"
#include "foundation/base/json.h"
#include "foundation/wire/url.h"
#include "services/discovery/session_owner.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kTemplateType = "name_prefix_match";
constexpr size_t kMaxQueryList = 64;    // items of each list in a query
constexpr size_t kMaxQueryText = 1024;  // bytes of a pattern, and of each text after its variables were replaced

Error no_query() { return {Code::NotFound, "Query not found"}; }

// The variables of a template for one name.
class TemplateVariables {
 public:
  TemplateVariables(const PreparedQuery& query, std::string_view name) : name_(name), prefix_(query.name.size()) {
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(256 << 10);
    const RE2 pattern(query.pattern, options);
    if (!pattern.ok()) {
      problem_ = "Bad Regexp: " + pattern.error();
      return;
    }
    std::vector<re2::StringPiece> groups(pattern.NumberOfCapturingGroups() + 1);
    if (!pattern.Match(name_, 0, name_.size(), RE2::UNANCHORED, groups.data(), static_cast<int>(groups.size()))) return;
    for (const re2::StringPiece& group : groups) matches_.emplace_back(group.begin(), group.end());
  }

  void replace_in(std::string& text) {
    for (size_t at = text.find("${"); at != std::string::npos && problem_.empty(); at = text.find("${", at)) {
      const size_t end = text.find('}', at);
      const std::string value = value_of(end == std::string::npos ? "" : text.substr(at + 2, end - at - 2));
      if (!problem_.empty()) return;
      text.replace(at, end + 1 - at, value);
      at += value.size();
      if (at > kMaxQueryText) problem_ = fmt::format("a text of the template exceeds {} bytes", kMaxQueryText);
    }
  }
  const std::string& problem() const { return problem_; }

 private:
  std::string value_of(const std::string& written) {
    const std::string variable(absl::StripAsciiWhitespace(written));
    if (variable == "name.full") return name_;
    if (variable == "name.prefix") return name_.substr(0, prefix_);
    if (variable == "name.suffix") return name_.substr(prefix_);
    if (variable == "agent.segment") return "";
    if (variable.starts_with("match(") && variable.ends_with(')')) {
      const Result<uint64_t> number = parse_number(variable.substr(6, variable.size() - 7), "");
      if (number) return *number < matches_.size() ? matches_[*number] : "";
    }
    problem_ =
        fmt::format("unknown variable {}; use name.full, name.prefix, name.suffix or match(N)", json_string(variable));
    return "";
  }

  const std::string name_;
  const size_t prefix_;  // its length
  wire::Texts matches_;
  std::string problem_;
};

// Requires that `name` begins with the name of the template.
Result<PreparedQuery> rendered(PreparedQuery query, std::string_view name) {
  if (!query.is_template) return query;
  TemplateVariables variables(query, name);
  QuerySelection& selection = query.selection;
  variables.replace_in(selection.service);
  variables.replace_in(query.near);
  for (wire::Texts* const list : {&selection.tags, &selection.ignored_checks, &query.datacenters}) {
    for (std::string& text : *list) variables.replace_in(text);
  }
  for (wire::TextMap* const map : {&selection.node_meta, &selection.service_meta}) {
    for (auto& [key, text] : *map) variables.replace_in(text);
  }
  if (query.removes_empty_tags) std::erase(selection.tags, "");
  if (!variables.problem().empty()) return fail(Code::Invalid, variables.problem());
  return query;
}

Result<> check_query(const PreparedQuery& query) {
  const QuerySelection& selection = query.selection;
  if (selection.service.empty()) return fail(Code::Invalid, "Must provide a Service name to query");
  if (!query.dns_ttl.empty() && !wire::parse_duration(query.dns_ttl)) {
    return fail(Code::Invalid, fmt::format("Bad DNS TTL {}", json_string(query.dns_ttl)));
  }
  const size_t longest = std::max({selection.tags.size(), selection.ignored_checks.size(), selection.node_meta.size(),
                                   selection.service_meta.size(), query.datacenters.size()});
  if (query.name.size() > kMaxQueryName || query.pattern.size() > kMaxQueryText || longest > kMaxQueryList) {
    return fail(Code::Invalid,
                fmt::format("a query may have a Name of {} bytes, a Regexp of {} bytes, and lists of {} items",
                            kMaxQueryName, kMaxQueryText, kMaxQueryList));
  }
  return {};
}

Result<PreparedQuery> read_query(std::string_view json) {
  const RequestBody body(json);
  const wire::Json in = body.root();
  const wire::Json service = in["Service"];
  const std::string type = in["Template"]["Type"].text();
  PreparedQuery query{.id = in["ID"].text(),
                      .name = in["Name"].text(),
                      .session = in["Session"].text(),
                      .token = in["Token"].text(),
                      .is_template = !type.empty(),
                      .pattern = in["Template"]["Regexp"].text(),
                      .removes_empty_tags = in["Template"]["RemoveEmptyTags"].flag(),
                      .selection = read_selection(service),
                      .nearest = service["Failover"]["NearestN"].number<uint32_t>(),
                      .datacenters = service["Failover"]["Datacenters"].texts(),
                      .near = service["Near"].text(),
                      .dns_ttl = in["DNS"]["TTL"].text()};
  bool has_peers = !service["Peer"].is_blank() || !service["SamenessGroup"].is_blank();
  for (const wire::Json target : service["Failover"]["Targets"].items()) {
    query.datacenters.push_back(target["Datacenter"].text());
    has_peers |= !target["Peer"].is_blank();
    target.ignore({"Namespace", "Partition"});
  }
  in.ignore({"CreateIndex", "ModifyIndex"});
  service.ignore({"Namespace", "Partition"});
  TRY(body.check());
  if (has_peers) return fail(Code::Invalid, "Witan does not support peering; use Failover.Datacenters");
  if (query.is_template && type != kTemplateType)
    return fail(Code::Invalid, fmt::format("Bad Template.Type {}", json_string(type)));
  TRY(check_query(query));
  return query;
}

// The first query with this prefix of its key and this end, whose session exists.
Result<PreparedQuery> first_query(const View& view, std::string_view prefix, std::string_view end = {}) {
  for (const auto& [key, version] : view.keys_in(prefix_range(prefix))) {
    if (!key.view().ends_with(end)) continue;
    Result<PreparedQuery> query = decode_query(
        {std::string(key.view()), version->create_revision.value, version->mod_revision.value}, version->value);
    if (query && !has_ended(view, *query)) return query;
  }
  return no_query();
}

void write_as_written(wire::JsonWriter& out, const QuerySelection& selection, std::string_view name,
                      const auto& content) {
  std::ranges::count(selection.written_fields, name) > 0 ? out.field(name, content) : out.nullable(name, content);
}

}  // namespace

QuerySelection read_selection(wire::Json in) {
  QuerySelection selection{in["Service"].text(),         in["Connect"].flag(), in["OnlyPassing"].flag(),
                           in["IgnoreCheckIDs"].texts(), in["Tags"].texts(),   in["NodeMeta"].text_map(),
                           in["ServiceMeta"].text_map()};
  for (const char* const name : {"IgnoreCheckIDs", "Tags", "NodeMeta", "ServiceMeta"}) {
    if (in[name]) selection.written_fields.emplace_back(name);
  }
  if (in["Failover"]["Datacenters"]) selection.written_fields.emplace_back("Datacenters");
  return selection;
}

void write_selection(wire::JsonWriter& out, const QuerySelection& selection) {
  out.field("Service", selection.service).field("OnlyPassing", selection.only_passing);
  write_as_written(out, selection, "IgnoreCheckIDs", selection.ignored_checks);
  write_as_written(out, selection, "Tags", selection.tags);
  write_as_written(out, selection, "NodeMeta", selection.node_meta);
  write_as_written(out, selection, "ServiceMeta", selection.service_meta);
  out.field("Connect", selection.connect);
}

Result<PreparedQuery> parse_query(std::string_view json) {
  PreparedQuery query = TRY(read_query(json));
  TRY(rendered(query, query.name));
  return query;
}

std::string query_json(const PreparedQuery& query, std::string_view token) {
  wire::JsonWriter out;
  out.open('{').field("ID", query.id).field("Name", query.name).field("Session", query.session).field("Token", token);
  out.key("Template").open('{').field("Type", query.is_template ? kTemplateType : "").field("Regexp", query.pattern);
  out.field("RemoveEmptyTags", query.removes_empty_tags).close('}').key("Service").open('{');
  write_selection(out, query.selection);
  out.key("Failover").open('{').field("NearestN", query.nearest);
  write_as_written(out, query.selection, "Datacenters", query.datacenters);
  out.close('}').field("Near", query.near).close('}').key("DNS").open('{').field("TTL", query.dns_ttl).close('}');
  if (!query.source.key.empty())
    out.field("CreateIndex", query.source.created).field("ModifyIndex", query.source.modified);
  return out.close('}').take();
}

// A name is encoded, so that it contains neither of the two marks.
std::string query_prefix(std::string_view name, bool is_template) {
  const std::string_view mark = is_template ? "*" : name.empty() ? "!" : "";
  return fmt::format("{}{}{}/", kPreparedQueries, absl::AsciiStrToLower(wire::url_encode(name)), mark);
}

std::string key_of(const PreparedQuery& query) { return query_prefix(query.name, query.is_template) + query.id; }

Result<PreparedQuery> decode_query(registry::Source source, std::string_view value) {
  PreparedQuery query = TRY(read_query(value));
  if (key_of(query) != source.key || !discovery::is_uuid(query.id))
    return fail(Code::Invalid, "the query has another key");
  query.source = std::move(source);
  return query;
}

bool has_ended(const View& view, const PreparedQuery& query) {
  return !query.session.empty() && !view.session(query.session);
}

Result<PreparedQuery> query_with_id(const View& view, std::string_view id) {
  if (!discovery::is_uuid(id)) return no_query();
  return first_query(view, kPreparedQueries, absl::AsciiStrToLower(std::string(id)));
}

Result<PreparedQuery> resolve_query(const View& view, std::string_view id_or_name) {
  if (id_or_name.empty() || id_or_name.size() > kMaxQueryName) return no_query();
  if (Result<PreparedQuery> query = query_with_id(view, id_or_name)) {
    if (query->is_template)
      return fail(Code::Invalid, "prepared query templates can only be resolved up by name, not by ID");
    return query;
  }
  if (Result<PreparedQuery> query = first_query(view, query_prefix(id_or_name, false))) return query;
  for (size_t length = id_or_name.size() + 1; length-- > 0;) {
    Result<PreparedQuery> query = first_query(view, query_prefix(id_or_name.substr(0, length), true));
    if (query) return rendered(std::move(*query), id_or_name);
  }
  return no_query();
}

bool is_governed(const PreparedQuery& query) { return !query.name.empty() || query.is_template; }

auth::Need need_to_write(const PreparedQuery& query, const Clearance& clearance, const View& view) {
  if (!is_governed(query)) {
    if (const SessionPtr session = view.session(query.session)) {
      const std::string& name =
          clearance.limited() ? discovery::controlling_name(*session, *clearance.rights) : session->node;
      auth::Need on_session{auth::Resource::Session, auth::Verb::Write, name};
      if (clearance.check(on_session, view)) return on_session;
    }
    auth::Need on_service{auth::Resource::Service, auth::Verb::Write, query.selection.service};
    if (clearance.check(on_service, view)) return on_service;
  }
  return {auth::Resource::Query, auth::Verb::Write, query.name};
}

}  // namespace witan::api::consul
