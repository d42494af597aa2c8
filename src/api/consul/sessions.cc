// /v1/session
#include <algorithm>
#include <utility>

#include <absl/strings/match.h>

#include "api/consul/routes.h"
#include "core/store/lease_holder.h"
#include "foundation/base/json.h"
#include "foundation/base/planted.h"
#include "services/discovery/entries.h"
#include "services/discovery/registration.h"
#include "services/discovery/session_owner.h"

namespace witan::api::consul {
namespace {

constexpr Duration kMaxSessionTtl = seconds(86400);

std::string session_json(const SessionPtr& session) {
  wire::JsonWriter out;
  out.open('{').field("ID", session->id).field("Name", session->name).field("Node", session->node);
  out.field("LockDelay", session->release.lock_delay.count());
  out.field("Behavior", session->release.deletes ? "delete" : "release").field("TTL", session->ttl);
  out.field("NodeChecks", session->node_checks).key("ServiceChecks");
  if (session->service_checks.empty()) {
    out.raw("null");
  } else {
    out.open('[');
    for (const std::string& id : session->service_checks)
      out.open('{').field("ID", id).field("Namespace", "").close('}');
    out.close(']');
  }
  out.field("CreateIndex", session->source.created).field("ModifyIndex", session->source.modified);
  return out.close('}').take();
}

Result<Session> parse_session(std::string_view json) {
  const wire::JsonDocument body(json.empty() ? "{}" : json);  // Consul ignores unknown fields only here
  const wire::Json in = body.root();
  Session session{.name = in["Name"].text(),
                  .node = in["Node"].text(),
                  .ttl = in["TTL"].text(),
                  .node_checks = in["NodeChecks"].texts()};
  for (std::string& id : in["Checks"].texts()) {
    if (std::ranges::count(session.node_checks, id) == 0) session.node_checks.push_back(std::move(id));
    if (session.node_checks.size() > kMaxSessionChecks) return fail(Code::OutOfRange, "Session has too many checks");
  }
  if (!in["NodeChecks"] && !in["Checks"]) session.node_checks = {std::string(registry::kMemberCheck)};
  for (const wire::Json check : in["ServiceChecks"].items()) session.service_checks.push_back(check["ID"].text());
  Duration delay = in["LockDelay"].duration(seconds(15));
  if (delay.count() < 1000) delay = seconds(delay.count());  // Consul takes small numbers as seconds
  const std::string behavior = in["Behavior"].text();
  session.release = {behavior == "delete", std::min(delay, kMaxLockDelay)};
  if (const Result<> read = body.check(); !read) {
    return fail(Code::Invalid, "Request decode failed: " + read.error().message);
  }
  if (!behavior.empty() && behavior != "release" && behavior != "delete") {
    return fail(Code::Refused, fmt::format("Invalid Behavior setting '{}'", behavior));
  }
  return session;
}

// Zero: the session has no TTL.
Result<Duration> session_ttl(std::string_view text, Duration least) {
  const std::optional<Duration> ttl = wire::parse_duration(text.empty() ? "0" : text);
  if (!ttl) {
    return fail(Code::Refused,
                fmt::format("Session TTL '{}' invalid: time: invalid duration {}", text, json_string(text)));
  }
  if (*ttl == Duration::zero() || (*ttl >= least && *ttl <= kMaxSessionTtl)) return *ttl;
  return fail(Code::Refused, fmt::format("Invalid Session TTL '{}', must be between [{}={}]", ttl->count(),
                                         wire::duration_text(least), wire::duration_text(kMaxSessionTtl)));
}

std::string node_of_session(const Session& session, const Request& request, const View& view) {
  if (!session.node.empty()) return session.node;
  const registry::Texts checks = session.checks();
  const auto named = std::ranges::find_if(checks, [](const auto& id) { return id != registry::kMemberCheck; });
  return (named == checks.end() ? agent_node(view, request.caller) : node_of_check(view, request.caller, *named)).name;
}

// A session that names only serfHealth asks to end with its machine, but only an agent reports the death of a machine.
// A server of `consul agent` serves Consul's programs unchanged, and a lone member ends together with its callers.
bool would_outlive_machine(const Session& session, const Request& request, Draft& draft) {
  const View& view = draft.view();
  if (session.checks() != registry::Texts{std::string(registry::kMemberCheck)} || view.options().own_node) return false;
  const auto& members = view.membership().members;
  if (members.size() == 1 && absl::EqualsIgnoreCase(members.front().name, session.node)) return false;
  if (!request.caller.agent.empty() && absl::EqualsIgnoreCase(request.caller.agent, session.node)) return false;
  const auto check = find_check(draft, session.node, registry::kMemberCheck);
  return !check || !check->source.writable();
}

Result<Reply> create_session(const Request& request, Draft& draft) {
  Session session = TRY(parse_session(request.body));
  const Duration ttl = TRY(session_ttl(session.ttl, draft.view().options().min_session_ttl));
  const std::string own_node = agent_node(draft.view(), request.caller).name;
  const registry::Texts checks = session.checks();
  session.node = node_of_session(session, request, draft.view());
  if (request.clearance.limited()) session.owner = discovery::session_owner_of(*request.clearance.rights);
  if (!request.holder_address.empty()) {
    session.subject = request.clearance.subject.substr(0, store::LeaseHolder::kMaxSubject);
    session.address = request.holder_address.substr(0, store::LeaseHolder::kMaxAddress);
    // A session without a TTL has no lease that the store could count.
    if (request.max_sessions != 0 && draft.view().sessions_of(session.subject) >= request.max_sessions) {
      return fail(Code::Exhausted, "this token has too many sessions (--user-sessions); destroy some first");
    }
  }
  do {
    const uint64_t high = draft.rng().next();
    session.id = uuid_text(high, draft.rng().next());
  } while (draft.get(session_key(session.id)));
  if (!session.within_limits() || encode(session).size() > registry::kMaxValue)
    return fail(Code::OutOfRange, "Session is too large");
  if (session.node != own_node && !find_node(draft, session.node))
    return fail(Code::Refused, "Missing node registration");
  for (const std::string& id : checks) {
    const auto check = find_check(draft, session.node, id);
    // The serfHealth of a machine without an agent passes without an entry.
    if (!check && id != registry::kMemberCheck) {
      return fail(Code::Refused, fmt::format("Missing check '{}' registration", id));
    }
    if (check && check->status == registry::Status::Critical) {
      return fail(Code::Refused, fmt::format("Check '{}' is in critical state", id));
    }
  }
  if (ttl == Duration::zero() && would_outlive_machine(session, request, draft)) {
    return fail(
        Code::Invalid,
        fmt::format(
            R"(the session would never end, because no agent reports the death of the node {}: give the session a TTL )"
            R"(or a check, or use `witan agent`. A session with "NodeChecks": [] lasts until it is destroyed)",
            json_string(session.node)));
  }
  // Consul waits for twice the TTL, so its clients ask for half of the time that they need.
  const int factor = planted(Bug::SessionLastsOneTtl) ? 1 : 2;
  draft.put(session_key(session.id), encode(session), factor * ttl);
  return json_reply(wire::JsonWriter().open('{').field("ID", session.id).close('}').take());
}

Result<Reply> destroy_session(const Request& request, Draft& draft) {
  // An unknown session has no node on which the caller could have a right.
  if (!request.clearance.limited() || draft.view().session(request.argument)) end_session(draft, request.argument);
  return flag_reply(true);
}

Result<Reply> session_info(const Request& request, const View& view) {
  const SessionPtr session = view.session(request.argument);
  const bool shown = session && request.clearance.may_read(auth::Resource::Session, session->node);
  return json_reply(fmt::format("[{}]", shown ? session_json(session) : ""));
}

Result<Reply> renew_session(const Request& request, Draft& draft) {
  const std::string key = session_key(request.argument);
  const bool exists = draft.view().session(request.argument) && !draft.view().membership().holds_writes;
  if (!exists || (draft.get(key).lease != store::LeaseId(0) && !draft.renew(key))) {
    return fail(Code::NotFound, fmt::format("Session id '{}' not found", request.argument));
  }
  return session_info(request, draft.view());
}

// Lists all sessions, or those of the node in the argument.
Result<Reply> list_sessions(const Request& request, const View& view) {
  return cursor_reply(view.session_cursor(), "",
                      [node = request.argument, clearance = request.clearance](const SessionPtr& session) {
                        if (!clearance.may_read(auth::Resource::Session, session->node)) return std::string();
                        return node.empty() || absl::EqualsIgnoreCase(session->node, node) ? session_json(session) : "";
                      });
}

Scope one_session(const Request& request, const View&) { return scope_of(topic_of(session_key(request.argument))); }
Scope all_sessions(const Request&, const View&) { return {prefix_range(topic_of(kSessions))}; }

constexpr Route kSessionRoutes[] = {
    {.method = "PUT", .path = "/v1/session/create", .write = create_session},
    {.method = "PUT", .path = "/v1/session/destroy/", .write = destroy_session, .missing = "Missing session"},
    {.method = "PUT",
     .path = "/v1/session/renew/",
     .write = renew_session,
     .missing = "Missing session",
     .repeatable = true},
    {"GET", "/v1/session/info/", session_info, one_session, nullptr, "Missing session"},
    {"GET", "/v1/session/node/", list_sessions, all_sessions, nullptr, "Missing node name"},
    {"GET", "/v1/session/list", list_sessions, all_sessions},
};

}  // namespace

Result<std::string> node_of_new_session(const Request& request, const View& view) {
  const Session session = TRY(parse_session(request.body));
  return node_of_session(session, request, view);
}

std::span<const Route> session_routes() { return kSessionRoutes; }

}  // namespace witan::api::consul
