// /v1/query
#include "api/consul/routes.h"

#include <memory>
#include <utility>

#include <absl/strings/ascii.h>
#include "api/consul/acl/gate.h"
#include "api/consul/link/protocol.h"
#include "api/consul/prepared/definition.h"
#include "api/consul/prepared/execution.h"
#include "api/consul/prepared/query_meta.h"
#include "foundation/base/json.h"
#include "foundation/wire/json_object.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kHiddenToken = "<hidden>";
constexpr size_t kMaxPreparedQueries = 4096;

Result<> check_query_right(const Request& request, const View& view, const PreparedQuery& query, auth::Verb verb) {
  return is_governed(query) ? request.clearance.check({auth::Resource::Query, verb, query.name}, view) : Result<>();
}

std::string shown_query(const PreparedQuery& query) {
  return query_json(query, query.token.empty() ? "" : kHiddenToken);
}

// ---- Reads

Result<Reply> list_queries(const Request& request, const View& view) {
  View::Keys::Cursor keys = view.keys().below(kPreparedQueries);
  const size_t rows = keys.size();
  auto json = [keys = std::move(keys), all = view.keys(), clearance = request.clearance](size_t) mutable {
    const auto& [key, version] = keys.take();
    const auto query = decode_query(
        {std::string(key.view()), version->create_revision.value, version->mod_revision.value}, version->value);
    if (!query || (!query->session.empty() && all.find(session_key(query->session)) == all.end())) return std::string();
    const bool is_visible =
        is_governed(*query) ? clearance.may_read(auth::Resource::Query, query->name) : clearance.manages_acls();
    return is_visible ? shown_query(*query) : "";
  };
  return collection_reply(rows, "", std::move(json));
}

Scope all_queries(const Request& /*request*/, const View& /*view*/) { return scope_of(topic_of(kPreparedQueries)); }

Result<Reply> describe_query(const Request& request, const Context& context) {
  constexpr std::string_view kExplain = "/explain";
  const View& view = context.live.view();
  const std::string_view argument = request.argument;
  const bool explains = argument.ends_with(kExplain);
  const PreparedQuery query = TRY(explains ? resolve_query(view, argument.substr(0, argument.size() - kExplain.size()))
                                           : query_with_id(view, argument));
  TRY(check_query_right(request, view, query, auth::Verb::Read));
  wire::JsonWriter explained;
  write_query_meta(explained.open('{').key("Query").raw(shown_query(query)), request, context.live,
                   query.source.modified);
  return Reply{.headers = index_headers(context.live, query.source.modified),
               .head = explains ? explained.close('}').take() : '[' + shown_query(query) + ']'};
}

WaitPtr get_query(const Request& request, Context& context, Respond respond) {
  constexpr std::string_view kExecute = "/execute";
  const std::string_view argument = request.argument;
  if (argument.ends_with(kExecute)) {
    return execute_query(argument.substr(0, argument.size() - kExecute.size()), request, context, std::move(respond));
  }
  auto answer = [request, &context, respond = std::move(respond)](const Result<>& synced) mutable {
    respond(synced ? describe_query(request, context) : synced.error());
  };
  request.target.has("stale") && context.live.view().ready() ? answer({}) : context.live.sync(std::move(answer));
  return nullptr;
}

// ---- Writes

// Checks the right to write the query, and adds the right to the needs of the draft.
Result<> claim_query(const Request& request, Draft& draft, const PreparedQuery& query) {
  if (!request.clearance.limited()) return {};
  auth::Need need = need_to_write(query, request.clearance, draft.view());
  TRY(request.clearance.check(need, draft.view()));
  if (draft.author().needs.empty()) draft.author() = {.limited = true, .subject = request.clearance.subject};
  draft.author().needs.push_back(std::move(need));
  return {};
}

// Only the accessor is stored, because readers of the tree must not learn a secret. A writer who keeps the token of
// another person must not direct it at another service.
Result<std::string> accessor_for(const PreparedQuery& query, const PreparedQuery& before, Gate& gate) {
  // A trial keeps a known token for the time after the switch, and refuses no other.
  const bool is_known = query.token == kHiddenToken || gate.access().judge().token_with_secret(query.token) != nullptr;
  const bool keeps_token = gate.enforces() || (gate.on_trial() && is_known);
  if (query.token.empty() || !keeps_token) return "";
  if (query.token == kHiddenToken) {
    const auto reach = [](const PreparedQuery& one) {
      return std::tie(one.selection.service, one.is_template, one.pattern, one.name);
    };
    if (reach(query) == reach(before)) return before.token;
    return fail(Code::Invalid, "the query has another name or service now; send its Token again");
  }
  if (const auth::Token* const token = gate.access().judge().token_with_secret(query.token)) return token->accessor;
  return fail(Code::Invalid, "the Token of the query does not exist");
}

// Also deletes the queries whose sessions have ended, to free their names and their room.
Result<> make_room(Draft& draft, const PreparedQuery& query) {
  const View& view = draft.view();
  if (query_with_id(view, query.name))
    return fail(Code::Refused, fmt::format("name {} aliases an existing query ID", json_string(query.name)));
  const auto is_dead = [&](const std::string& key) {
    const Result<PreparedQuery> other = decode_query({key}, cell_of(view.find(key)).value);
    return !other || has_ended(view, *other);
  };
  for (const bool is_template : {false, true}) {
    if (query.name.empty() && !(is_template && query.is_template)) continue;
    for (const std::string& key : draft.list(query_prefix(query.name, is_template))) {
      if (!is_dead(key))
        return fail(Code::Refused, fmt::format("name {} aliases an existing query name", json_string(query.name)));
      draft.erase(key);
    }
  }
  if (!query.id.empty() || view.keys().below(kPreparedQueries).size() < kMaxPreparedQueries) return {};
  size_t freed = 0;
  for (const auto& [key, version] : view.keys_in(prefix_range(kPreparedQueries))) {
    if (freed == 256 || !is_dead(std::string(key.view()))) continue;
    draft.erase(key);
    ++freed;
  }
  if (freed > 0) return {};
  return fail(Code::OutOfRange, fmt::format("there are {} prepared queries; delete some first", kMaxPreparedQueries));
}

Result<PreparedQuery> claim_stored_query(const Request& request, Draft& draft) {
  PreparedQuery before = TRY(query_with_id(draft.view(), request.argument));
  TRY(claim_query(request, draft, before));
  draft.get(before.source.key);
  return before;
}

Result<Reply> plan_deletion(const Request& request, Draft& draft, Gate& /*gate*/) {
  draft.erase(TRY(claim_stored_query(request, draft)).source.key);
  return empty_reply();
}

Result<Reply> plan_query(const Request& request, Draft& draft, Gate& gate) {
  PreparedQuery query = TRY(parse_query(request.body));
  const bool keeps_id = is_import(request) && discovery::is_uuid(request.argument);
  const bool is_new = request.argument.empty() || (keeps_id && !query_with_id(draft.view(), request.argument));
  if (is_new && !query.id.empty()) return fail(Code::Invalid, "ID must be empty when creating a new prepared query");
  const PreparedQuery before = is_new ? PreparedQuery() : TRY(claim_stored_query(request, draft));
  query.id = before.id;
  TRY(claim_query(request, draft, query));
  query.token = TRY(accessor_for(query, before, gate));
  if (!query.session.empty() && !draft.get(session_key(query.session))) {
    return fail(Code::Refused, "invalid session " + json_string(query.session));
  }
  const bool keeps_key = !is_new && key_of(query) == before.source.key;
  if (!is_new && !keeps_key) draft.erase(before.source.key);
  if (!keeps_key) TRY(make_room(draft, query));
  const uint64_t high = draft.rng().next();
  if (is_new) query.id = keeps_id ? absl::AsciiStrToLower(request.argument) : uuid_text(high, draft.rng().next());
  const std::string value = encode(query);
  if (value.size() > registry::kMaxValue) return fail(Code::OutOfRange, "the query is too large");
  draft.put(key_of(query), value);
  return is_new ? json_reply(wire::JsonObject().field("ID", query.id).text()) : empty_reply();
}

template <Result<Reply> (*kPlan)(const Request&, Draft&, Gate&)>
void change_query(const Request& request, Context& context, Respond respond) {
  const auto reply = std::make_shared<Reply>();
  auto plan = [request = request, &context, reply](Draft& draft) mutable -> Result<> {
    request.clearance = TRY(context.gate.identify(request.credentials));
    if (!request.clearance.enforced()) draft.author() = request.author;
    *reply = TRY(kPlan(request, draft, context.gate));
    draft.author().requester = request.author.requester;
    return {};
  };
  context.committer.run(std::move(plan), [reply, respond = std::move(respond)](const Result<>& committed) mutable {
    committed ? respond(std::move(*reply)) : respond(committed.error());
  });
}

constexpr Route kPreparedRoutes[] = {
    {"GET", "/v1/query", list_queries, all_queries},
    {.method = "POST", .path = "/v1/query", .call = change_query<plan_query>},
    {.method = "GET", .path = "/v1/query/", .missing = "Missing query ID", .wait = get_query},
    {.method = "PUT", .path = "/v1/query/", .missing = "Missing query ID", .call = change_query<plan_query>},
    {.method = "DELETE", .path = "/v1/query/", .missing = "Missing query ID", .call = change_query<plan_deletion>},
    {.method = "PUT",
     .path = kSelectPath,
     .read = select_for_datacenter,
     .internal = true,
     .for_client = true,
     .between_datacenters = true},
};

}  // namespace

std::span<const Route> prepared_routes() { return kPreparedRoutes; }

}  // namespace witan::api::consul
