// /v1/config
#include <utility>

#include "api/consul/connect/guards.h"
#include "api/consul/connect/stored_entries.h"
#include "foundation/base/json.h"
#include "services/discovery/proxies.h"

namespace witan::api::consul {
namespace {

// The argument "kind" or "kind/name".
std::pair<std::string_view, std::string_view> kind_and_name(const Request& request) {
  const std::string_view argument = request.argument;
  const size_t slash = argument.find('/');
  return {argument.substr(0, slash), slash == std::string_view::npos ? "" : argument.substr(slash + 1)};
}

// Everybody may read proxy-defaults, as in Consul.
void demand_entry(Demand& demand, auth::Verb verb, std::string_view kind, std::string_view name) {
  if (kind == mesh::kServiceIntentions) return demand.use_intentions(verb, name);
  if (kind == mesh::kServiceDefaults) return demand.add(auth::Resource::Service, verb, name);
  if (verb == auth::Verb::Write) demand.add(auth::Resource::Operator, verb, auth::kMeshName);
}

bool may_read_entry(const Clearance& clearance, const mesh::ConfigEntry& entry) {
  if (!clearance.limited() || entry.kind == mesh::kProxyDefaults) return true;
  if (entry.kind == mesh::kServiceDefaults) return clearance.may_read(auth::Resource::Service, entry.name);
  return mesh::may_read_intentions(*clearance.rights, entry.name);
}

Result<Reply> read_config(const Request& request, const View& view) {
  const auto [kind, name] = kind_and_name(request);
  TRY(mesh::check_entry_kind(kind));
  if (!name.empty()) {
    if (const auto entry = TRY(find_config_entry(view, kind, name))) return json_reply(config_entry_json(*entry));
    return fail(Code::NotFound,
                fmt::format("Config entry not found for {} / {}", json_string(kind), json_string(name)));
  }
  View::Keys::Cursor entries = view.keys().below(mesh::entry_key(kind, ""));
  const size_t rows = entries.size();
  auto json = [entries = std::move(entries), clearance = request.clearance](size_t) mutable -> Result<std::string> {
    const mesh::ConfigEntry entry = TRY(entry_of(entries.take()));
    return may_read_entry(clearance, entry) ? config_entry_json(entry) : "";
  };
  return collection_reply(rows, request.target.get("filter"), std::move(json));
}

Scope config_scope(const Request& request, const View& /*view*/) {
  const auto [kind, name] = kind_and_name(request);
  return name.empty() ? entries_scope(kind) : scope_of(topic_of(mesh::entry_key(kind, name)));
}

// True if the request has no parameter `cas`, or if the entry has that index.
Result<bool> meets_cas(const Request& request, Draft& draft, const std::string& key) {
  if (!request.target.has("cas")) return true;
  return std::cmp_equal(TRY(parse_number(request.target.get("cas"), "Invalid value for ?cas")),
                        draft.get(key).modified);
}

Result<Reply> write_config(const Request& request, Draft& draft) {
  mesh::ConfigEntry entry = TRY(mesh::parse_config_entry(request.body));
  TRY(discovery::validate_proxy_config(entry.config));
  if (!TRY(meets_cas(request, draft, mesh::entry_key(entry.kind, entry.name)))) return flag_reply(false);
  TRY(put_config_entry(draft, std::move(entry)));
  return flag_reply(true);
}

Result<Reply> delete_config(const Request& request, Draft& draft) {
  const auto [kind, name] = kind_and_name(request);
  TRY(mesh::check_entry_kind(kind));
  if (name.empty()) return fail(Code::NotFound, "Must provide both a kind and name to delete");
  const std::string key = mesh::entry_key(kind, name);
  if (!TRY(meets_cas(request, draft, key))) return flag_reply(false);
  draft.erase(key);
  return request.target.has("cas") ? flag_reply(true) : json_reply("{}");
}

constexpr Route kConfigRoutes[] = {
    {.method = "PUT", .path = "/v1/config", .write = write_config, .at_primary = always},
    {.method = "GET",
     .path = "/v1/config/",
     .read = read_config,
     .scope = config_scope,
     .missing = "Must provide a kind"},
    {.method = "DELETE", .path = "/v1/config/", .write = delete_config, .at_primary = always},
};

}  // namespace

void config_entry_read(Demand& demand) {
  const auto [kind, name] = kind_and_name(demand.request);
  if (!name.empty()) demand_entry(demand, auth::Verb::Read, kind, name);
}

void config_entry_write(Demand& demand) {
  if (demand.request.target.path != "/v1/config") {
    const auto [kind, name] = kind_and_name(demand.request);
    demand_entry(demand, auth::Verb::Write, kind, name);
  } else if (const Result<mesh::ConfigEntry> entry = mesh::parse_config_entry(demand.request.body)) {
    demand_entry(demand, auth::Verb::Write, entry->kind, entry->name);
  }
}

std::span<const Route> config_routes() { return kConfigRoutes; }

}  // namespace witan::api::consul
