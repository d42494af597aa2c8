// /v1/connect/intentions and /v1/agent/connect/authorize. The intentions of one destination are one config entry.
#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "api/consul/acl/gate.h"
#include "api/consul/connect/guards.h"
#include "api/consul/connect/stored_entries.h"
#include "foundation/base/json.h"
#include "foundation/wire/json_object.h"
#include "services/mesh/identity.h"

namespace witan::api::consul {
namespace {

using mesh::Intention;
using Intentions = std::vector<Intention>;

constexpr std::string_view kExactPath = "/v1/connect/intentions/exact";
constexpr size_t kMaxMatchedNames = 64;

Error no_intention() { return {Code::NotFound, "Intention not found"}; }

bool is_visible(const Clearance& clearance, const Intention& intention) {
  return !clearance.limited() || may_read(*clearance.rights, intention);
}

// Only the entries whose text contains one of `hints` are parsed.
Result<Intentions> intentions_with(const View& view, std::initializer_list<std::string_view> hints) {
  Intentions all;
  for (const View::Keys::Item& item : view.keys_in(prefix_range(mesh::entry_key(mesh::kServiceIntentions, "")))) {
    const auto is_contained = [&](std::string_view hint) { return item.second->value.view().contains(hint); };
    if (std::ranges::none_of(hints, is_contained)) continue;
    mesh::ConfigEntry entry = TRY(entry_of(item));
    std::ranges::move(entry.sources, std::back_inserter(all));
  }
  return all;
}

// The parameters `source` and `destination`.
Result<Intention> named_pair(const Request& request) {
  for (const std::string_view name : {"source", "destination"}) {
    if (request.target.get(name).empty()) {
      return fail(Code::Invalid, fmt::format("required query parameter '{}' not set", name));
    }
  }
  return Intention{TRY(mesh::parse_intention_name(request.target.get("source"))),
                   TRY(mesh::parse_intention_name(request.target.get("destination")))};
}

// The intention with the id in the path, or with the names in the parameters.
Result<Intention> addressed_intention(const Request& request, const View& view) {
  const bool is_exact = request.target.path == kExactPath;
  const Intention pair = is_exact ? TRY(named_pair(request)) : Intention();
  if (!is_exact && !discovery::is_uuid(request.argument))
    return fail(Code::Invalid, "failed intention lookup: the ID is no UUID");
  const Intentions candidates =
      TRY(is_exact ? intentions_to(view, pair.destination) : intentions_with(view, {request.argument}));
  const auto found = std::ranges::find_if(candidates, [&](const Intention& one) {
    return is_exact ? one.source == pair.source && one.destination == pair.destination : one.id == request.argument;
  });
  if (found == candidates.end()) return no_intention();
  return *found;
}

// ---- Reads

Result<Reply> list_intentions(const Request& request, const View& view) {
  Intentions all = TRY(intentions_with(view, {""}));
  std::erase_if(all, [&](const Intention& one) { return !is_visible(request.clearance, one); });
  sort_by_precedence(all);
  return list_reply(std::move(all), request.target.get("filter"), mesh::intention_json);
}

Result<Reply> get_intention(const Request& request, const View& view) {
  const Intention intention = TRY(addressed_intention(request, view));
  if (is_visible(request.clearance, intention)) return json_reply(intention_json(intention));
  return fail(Code::Refused, fmt::format("{}: {} lacks permission 'intention:read'", discovery::kDenied,
                                         auth::describe_subject(request.clearance.subject)));
}

Result<Reply> match_intentions(const Request& request, const View& view) {
  const std::string_view by = request.target.get("by");
  if (by != "source" && by != "destination")
    return fail(Code::Invalid, "'by' parameter must be one of 'source' or 'destination'");
  const wire::Texts given = request.target.all("name");
  if (given.empty()) return fail(Code::Invalid, "required query parameter 'name' not set");
  if (given.size() > kMaxMatchedNames)
    return fail(Code::Invalid, fmt::format("at most {} names can be matched", kMaxMatchedNames));
  wire::JsonWriter out;
  out.open('{');
  for (const std::string& text : std::set(given.begin(), given.end())) {
    const std::string name = TRY(mesh::parse_intention_name(text));
    Intentions found =
        TRY(by == "source" ? intentions_with(view, {json_string(name), R"("*")"}) : intentions_to(view, name));
    std::erase_if(found, [&](const Intention& one) { return by == "source" && !mesh::covers(one.source, name); });
    sort_by_precedence(found);
    out.key(text).open('[');
    for (const Intention& one : found) out.raw(intention_json(one));
    out.close(']');
  }
  return json_reply(out.close('}').take());
}

Scope all_intentions(const Request& /*request*/, const View& /*view*/) {
  return entries_scope(mesh::kServiceIntentions);
}

// ---- Decisions

// Whether the connection is allowed, and the reason.
Result<std::pair<bool, std::string>> decide(Context& context, const Intention& pair) {
  const View& view = context.live.view();
  if (!view.ready()) return fail(Code::Unavailable, "No cluster leader");
  const Intentions candidates = TRY(intentions_to(view, pair.destination));
  if (const Intention* const one = mesh::deciding(candidates, pair.source, pair.destination)) {
    return std::pair(one->allows,
                     fmt::format("Matched L4 intention: default/{} => default/{} (Precedence: {}, Action: {})",
                                 one->source, one->destination, one->precedence(), one->allows ? "ALLOW" : "DENY"));
  }
  return std::pair(context.gate.mode() != AccessMode::Deny, std::string("Default behavior configured by ACLs"));
}

void check_intention(const Request& request, Context& context, Respond respond) {
  const Result<Intention> pair = named_pair(request);
  if (!pair) return respond(pair.error());
  auto answer = [&context, pair = *pair, respond = std::move(respond)](const Result<>& synced) mutable {
    const auto decision = synced ? decide(context, pair) : synced.error();
    decision ? respond(json_reply(wire::JsonObject().field("Allowed", decision->first).text()))
             : respond(decision.error());
  };
  request.target.has("stale") ? answer({}) : context.live.sync(std::move(answer));
}

// As in Consul, the trust domain is not compared, because the caller has verified the certificate.
Result<Reply> authorize(const Request& request, Context& context) {
  const wire::JsonDocument body(request.body);
  const std::string target = body.root()["Target"].text();
  const std::optional<mesh::Identity> client = mesh::parse_identity(body.root()["ClientCertURI"].text());
  TRY(body.check());
  if (target.empty()) return fail(Code::Invalid, "Target service must be specified");
  if (!client) return fail(Code::Invalid, "ClientCertURI not a valid Connect identifier");
  const auto [allowed, reason] = TRY(decide(context, {client->service, target}));
  return json_reply(
      wire::JsonWriter().open('{').field("Authorized", allowed).field("Reason", reason).close('}').take());
}

// ---- Writes

Result<Intention> intention_in_body(const Request& request) {
  const wire::JsonDocument body(request.body);
  TRY(body.check());
  const Intention named = request.target.path == kExactPath ? TRY(named_pair(request)) : Intention();
  Intention intention = TRY(mesh::read_intention(body.root(), named));
  TRY(body.check());
  return intention;
}

// Also sees the earlier writes of the draft.
Result<mesh::ConfigEntry> entry_for(Draft& draft, const std::string& destination) {
  const std::string key = mesh::entry_key(mesh::kServiceIntentions, destination);
  if (const Cell cell = draft.get(key)) return mesh::decode_config_entry(key, cell.value);
  return mesh::ConfigEntry{.kind = std::string(mesh::kServiceIntentions), .name = destination};
}

Result<Reply> put_intention(const Request& request, Draft& draft) {
  Intention intention = TRY(intention_in_body(request));
  mesh::ConfigEntry entry = TRY(entry_for(draft, intention.destination));
  const bool by_id = !request.argument.empty();
  if (by_id) {
    const Intention old = TRY(addressed_intention(request, draft.view()));
    if (old.destination != intention.destination)
      return fail(Code::Invalid, "Cannot modify the destination of an intention");
    std::erase_if(entry.sources, [&](const Intention& one) { return one.id == old.id; });
    std::tie(intention.id, intention.created_at, intention.updated_at) =
        std::tuple(old.id, old.created_at, draft.now());
  }
  const bool is_exact = request.target.path == kExactPath;
  if (std::erase_if(entry.sources, [&](const Intention& one) { return one.source == intention.source; }) > 0 &&
      !is_exact) {
    return fail(Code::Refused,
                fmt::format("duplicate intention found: {} => {}", intention.source, intention.destination));
  }
  entry.sources.push_back(intention);
  TRY(put_config_entry(draft, std::move(entry)));
  if (is_exact) return flag_reply(true);
  const Intentions stored = TRY(entry_for(draft, intention.destination)).sources;
  return json_reply(
      wire::JsonObject().field("ID", std::ranges::find(stored, intention.source, &Intention::source)->id).text());
}

Result<Reply> delete_intention(const Request& request, Draft& draft) {
  const Result<Intention> old = addressed_intention(request, draft.view());
  if (!old && old.error().code == Code::NotFound && request.target.path == kExactPath) return flag_reply(true);
  if (!old) return old.error();
  mesh::ConfigEntry entry = TRY(entry_for(draft, old->destination));
  std::erase_if(entry.sources, [&](const Intention& one) { return one.id == old->id; });
  TRY(put_config_entry(draft, std::move(entry)));
  return flag_reply(true);
}

constexpr Route kIntentionRoutes[] = {
    {"GET", "/v1/connect/intentions", list_intentions, all_intentions},
    {.method = "POST", .path = "/v1/connect/intentions", .write = put_intention, .at_primary = always},
    {"GET", "/v1/connect/intentions/", get_intention, all_intentions, nullptr, "Missing intention ID"},
    {.method = "PUT",
     .path = "/v1/connect/intentions/",
     .write = put_intention,
     .missing = "Missing intention ID",
     .at_primary = always},
    {.method = "DELETE",
     .path = "/v1/connect/intentions/",
     .write = delete_intention,
     .missing = "Missing intention ID",
     .at_primary = always},
    {"GET", kExactPath, get_intention, all_intentions},
    {.method = "PUT", .path = kExactPath, .write = put_intention, .at_primary = always},
    {.method = "DELETE", .path = kExactPath, .write = delete_intention, .at_primary = always},
    {"GET", "/v1/connect/intentions/match", match_intentions, all_intentions},
    {.method = "GET", .path = "/v1/connect/intentions/check", .call = check_intention},
    {.method = "POST", .path = "/v1/agent/connect/authorize", .show = authorize, .repeatable = true},
};

}  // namespace

void authorization_use(Demand& demand) {
  demand.add(auth::Resource::Service, auth::Verb::Write,
             wire::JsonDocument(demand.request.body).root()["Target"].text());
}

// A change by id cannot alter the destination.
void intention_write(Demand& demand) {
  const Request& request = demand.request;
  const Result<Intention> intention = request.target.path == kExactPath ? named_pair(request)
                                      : request.argument.empty()        ? intention_in_body(request)
                                                                        : addressed_intention(request, demand.view);
  if (intention) demand.use_intentions(auth::Verb::Write, intention->destination);
}

void match_read(Demand& demand) {
  const wire::Texts names = demand.request.target.all("name");
  for (const std::string& text : std::span(names).first(std::min(names.size(), kMaxMatchedNames))) {
    if (const auto name = mesh::parse_intention_name(text)) demand.use_intentions(auth::Verb::Read, *name);
  }
}

void decision_read(Demand& demand) {
  if (const Result<Intention> pair = named_pair(demand.request)) {
    demand.add(auth::Resource::Service, auth::Verb::Read, pair->destination);
  }
}

std::span<const Route> intention_routes() { return kIntentionRoutes; }

}  // namespace witan::api::consul
