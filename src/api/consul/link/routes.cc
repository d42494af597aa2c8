// The endpoints that client agents call for themselves (protocol.h).
#include "api/consul/routes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/acl/gate.h"
#include "api/consul/connect/authority.h"
#include "api/consul/link/extract.h"
#include "api/consul/link/protocol.h"
#include "api/consul/prepared/failover_check.h"
#include "foundation/base/json.h"
#include "foundation/base/printable.h"
#include "foundation/wire/report_keys.h"

namespace witan::api::consul {
namespace {

using registry::kOriginAgent;

// Routine reports wait for the next multiple of this time, so that the leader confirms their renewals together.
constexpr Duration kReportTick = milliseconds(100);
// A member that has known no leader for this long does not let a report wait for one.
constexpr Duration kLongestElection = seconds(1);
constexpr size_t kMostWarningBytes = 300;

// ---- Reports

struct AgentReport {
  registry::Node node;
  std::string datacenter;
  bool any_datacenter = false;  // the agent takes the datacenter of the answer
  std::string since;            // the version of the view at which the agent knew the digests of its records
  bool published = false;       // the statuses in the catalog are those of the agent
  bool routine = false;
  std::string warnings;  // the names of the lasting ones
  bool dns_has_this_token = false;
  Author author;
  bool keeps_output = false;  // of the stored check, because a quota has refused the new one
};

Result<AgentReport> parse_report(const Request& request) {
  const wire::JsonDocument document(request.body);
  const wire::Json in = document.root();
  AgentReport report{
      .node = {.name = request.caller.agent,
               .id = in["id"].text(),
               .address = request.caller.address,
               .tagged_addresses = {{"lan", request.caller.address}, {"wan", request.caller.address}},
               .meta = in["meta"].text_map(),
               .origin = std::string(kOriginAgent)},
      .datacenter = in["datacenter"].text(),
      .any_datacenter = in["any_datacenter"].flag(),
      .since = in["since"].text(),
      .published = in["published"].flag(),
      .routine = in["routine"].flag(),
      .warnings = fmt::format("{}", fmt::join(in["warnings"].texts(), ", ")).substr(0, kMostWarningBytes),
      .dns_has_this_token = in["dns_has_this_token"].flag(),
      .author = request.author};
  TRY(document.check());
  if (report.node.name.empty() || report.node.id.empty()) return fail(Code::Invalid, "the agent has no name or no id");
  return report;
}

// Error: Exists.
Result<> admit_agent(Draft& draft, const AgentReport& report) {
  const View& view = draft.view();
  const std::string& name = report.node.name;
  if (!report.any_datacenter && report.datacenter != view.options().datacenter) {
    return fail(Code::Exists,
                fmt::format("the cluster is the datacenter {}, and this agent is in {}; give both the same "
                            "datacenter",
                            json_string(view.options().datacenter), json_string(report.datacenter)));
  }
  const auto has_name = [&](const registry::Member& member) { return absl::EqualsIgnoreCase(member.name, name); };
  if (std::ranges::any_of(view.membership().members, has_name)) {
    return fail(Code::Exists, fmt::format("a member has the name {}; give the agent another name", json_string(name)));
  }
  const auto node = find_node(draft, name);
  const auto check = find_check(draft, name, registry::kMemberCheck);
  if (!node || node->origin != kOriginAgent || node->id == report.node.id) return {};
  if (!check || check->status == registry::Status::Critical) return {};
  return fail(Code::Exists,
              fmt::format("the agent at {} has the name {}; give this agent another name, or stop the other",
                          json_string(node->address), json_string(name)));
}

// A copy of a data directory has the id of its original. So a node gets another address only after the lease of the old
// address has ended, which is before the node fails. The error is no kAgentRefused, so that an agent that has moved
// serves its clients meanwhile.
Result<> check_move(Draft& draft, const AgentReport& report) {
  const auto node = find_node(draft, report.node.name);
  if (!node || node->origin != kOriginAgent || node->address == report.node.address) return {};
  const auto check = find_check(draft, node->name, registry::kMemberCheck);
  if (!check || !draft.get(discovery::heartbeat_key(*check))) return {};
  return fail(Code::Refused, fmt::format("the node {} stays at {} until the agent there is silent for {} s; if this "
                                         "agent is a copy, give it another name and an empty data directory",
                                         json_string(node->name), json_string(node->address), kAgentTtl / seconds(1)));
}

std::string output_for(const AgentReport& report) {
  constexpr std::string_view kAlive = "Agent alive and reachable";
  if (report.warnings.empty()) return std::string(kAlive);
  return fmt::format("{}. {}{}", kAlive, wire::kWarningsInOutput, printable(report.warnings));
}

// A failed node passes again only with the present statuses of its checks.
Result<> keep_agent_alive(Draft& draft, const AgentReport& report) {
  const auto before = find_check(draft, report.node.name, registry::kMemberCheck);
  const bool known = before && before->origin == kOriginAgent;
  const auto node = find_node(draft, report.node.name);
  if (known && node && node->meta == report.node.meta) draft.keep_health();
  TRY(put_node(draft, report.node));
  if (known && before->status == registry::Status::Critical && !report.published) return {};
  return put_check(draft, {.node = report.node.name,
                           .id = std::string(registry::kMemberCheck),
                           .node_address = report.node.address,
                           .name = "Serf Health Status",
                           .status = registry::Status::Passing,
                           .output = known && report.keeps_output ? before->output : output_for(report),
                           .probe = {.kind = registry::CheckKind::Ttl, .ttl = kAgentTtl},
                           .origin = std::string(kOriginAgent)});
}

std::string report_answer(const View& view, const AgentReport& report, Context& context) {
  const AccessMode mode = context.gate.mode();
  const std::string& node = report.node.name;
  wire::JsonWriter out;
  out.open('{').field("version", version_of(view)).optional("issuer", context.authority->issuer());
  if (mode != AccessMode::Off) out.field("access", mode == AccessMode::Allow ? "allow" : "deny");
  if (report.any_datacenter) out.field("datacenter", view.options().datacenter);
  out.optional("trial", context.gate.on_trial());
  if (changed_since(view, store::KeyRange::single(topic_of(registry::Subject::Node, node)), report.since)) {
    out.key("digests").open('{');
    for (const registry::ServicePtr& service : view.catalog().services_on(node)) {
      if (service->origin == kOriginAgent) out.field(service->source.key, digest_of(*service));
    }
    for (const registry::CheckPtr& check : view.catalog().checks_on(node)) {
      if (check->origin != kOriginAgent || check->id == registry::kMemberCheck) continue;
      out.field(check->source.key, digest_of(*check));
    }
    out.close('}');
  }
  return out.close('}').take();
}

// The renewal confirms the leader, so a routine report needs no current view: the next report corrects its answer.
void commit_report(Context& context, AgentReport report, Respond respond) {
  const bool stale = report.routine && report.published && context.live.view().ready();
  const auto answer = std::make_shared<std::string>();
  const auto shared = std::make_shared<AgentReport>(std::move(report));
  auto plan = [&context, shared, answer](Draft& draft) -> Result<> {
    draft.author() = shared->author;
    TRY(admit_agent(draft, *shared));
    TRY(check_move(draft, *shared));
    *answer = report_answer(draft.view(), *shared, context);
    return keep_agent_alive(draft, *shared);
  };
  auto done = [&context, shared, answer, respond = std::move(respond)](const Result<>& committed) mutable {
    if (committed) return respond(json_reply(std::move(*answer)));
    // The change of a warning must not cost the node its lease.
    if (committed.error().code == Code::Refused && !shared->keeps_output) {
      shared->keeps_output = true;
      return commit_report(context, *shared, std::move(respond));
    }
    if (committed.error().code == Code::Exists) return respond(text_reply(kAgentRefused, committed.error().message));
    // An agent takes Unavailable for a member without a leader, and would then forward no reads either.
    const bool is_held = committed.error().message == store::kWritesAreHeld;
    respond(is_held ? Error{Code::Refused, committed.error().message} : committed.error());
  };
  stale ? context.committer.run_stale(std::move(plan), std::move(done))
        : context.committer.run(std::move(plan), std::move(done));
}

void agent_report(const Request& request, Context& context, Respond respond) {
  Result<AgentReport> report = parse_report(request);
  if (!report) return respond(report.error());
  if (context.live.leaderless() > kLongestElection) return respond(fail(Code::Unavailable, "No cluster leader"));
  if (report->dns_has_this_token) context.failover->on_token_of_agent(request.credentials);
  if (!report->routine) return commit_report(context, std::move(*report), std::move(respond));
  const Instant now = context.loop.now();
  context.loop.call_at(
      now + (kReportTick - (now - Instant()) % kReportTick),
      context.guard.wrap([&context, report = std::move(*report), respond = std::move(respond)]() mutable {
        commit_report(context, std::move(report), std::move(respond));
      }));
}

// ---- The records of an agent

bool owns_node(Draft& draft, const Request& request) {
  const auto node = find_node(draft, request.caller.agent);
  return node && node->origin == kOriginAgent && node->id == request.target.get("id") &&
         node->address == request.caller.address;
}

template <class Record>
Result<Record> own_record(Result<Record> record, const Request& request) {
  if (!record || (record->node == request.caller.agent && record->origin == kOriginAgent)) return record;
  return fail(Code::Invalid, "the record does not belong to this agent");
}

// Returns true if the record is a check that exists already.
Result<bool> publish_record(Draft& draft, const Request& request, const std::string& key, const std::string& value,
                            bool retagged) {
  if (key.starts_with(registry::kChecks)) {
    const registry::Check check = TRY(own_record(registry::decode_check({key}, value), request));
    const bool exists = find_check(draft, check.node, check.id).has_value();
    TRY(put_check(draft, check));
    return exists;
  }
  registry::Service service = TRY(own_record(registry::decode_service({key}, value), request));
  const auto before = find_service(draft, service.node, service.id);
  if (before && service.enable_tag_override && !retagged) service.tags = before->tags;
  TRY(put_service(draft, service));
  return false;
}

// The checks of a dropped service are dropped by their own keys.
void drop_record(Draft& draft, const Request& request, const std::string& key) {
  const Cell cell = draft.get(key);
  if (!cell) return;
  if (const auto check = own_record(registry::decode_check({key}, cell.value), request)) {
    return delete_check(draft, check->node, check->id);
  }
  if (own_record(registry::decode_service({key}, cell.value), request)) draft.erase(key);
}

// The callers whose rights count for the new services of a publication.
std::vector<Clearance> registrars_of(const Request& request, const wire::Json& tokens, Gate& gate) {
  std::vector<Clearance> registrars = {request.clearance};
  for (const std::string& secret : registrar_secrets(tokens.texts())) {
    Result<Clearance> clearance = gate.identify({.token = secret, .subject = ""});
    if (clearance) registrars.push_back(std::move(*clearance));
  }
  return registrars;
}

// Adds the need of a name to the draft. Returns false if no registrar meets that need.
bool clear_name(Draft& draft, std::span<const Clearance> registrars, const std::string& name) {
  auth::Need need{.resource = auth::Resource::Service, .verb = auth::Verb::Write, .name = name};
  const auto meets = [&](const Clearance& one) { return one.check(need, draft.view()).has_value(); };
  const auto found = std::ranges::find_if(registrars, meets);
  if (found == registrars.end()) return false;
  need.subject = found->subject.empty() ? auth::token_subject(auth::kAnonymousToken) : found->subject;
  draft.author().needs.push_back(std::move(need));
  return true;
}

// A new service needs the right on its name, and a proxy the right on each new destination.
bool clear_record(Draft& draft, std::span<const Clearance> registrars, const std::string& key,
                  const std::string& value) {
  const Result<registry::Service> service = registry::decode_service({key}, value);
  if (!service) return true;
  const Cell stored = draft.get(key);
  if (!stored && !clear_name(draft, registrars, service->name)) return false;
  if (!service->proxy) return true;
  const Result<registry::Service> before = registry::decode_service({key}, stored.value);
  return (before && before->mesh_name() == service->mesh_name()) ||
         clear_name(draft, registrars, service->proxy->destination);
}

// The answer lists the keys that were denied, if there are any.
Result<std::string> plan_publication(const Request& request, Draft& draft, Gate& gate) {
  const wire::JsonDocument document(request.body);
  const wire::TextMap puts = document.root()["put"].text_map();
  const wire::Texts retagged = document.root()["retag"].texts();
  const std::set<std::string> with_own_tags(retagged.begin(), retagged.end());
  const wire::Texts drops = document.root()["drop"].texts();
  TRY(document.check());
  if (!owns_node(draft, request)) return fail(Code::Exists, "the node does not belong to this agent");
  draft.author() = request.author;
  std::vector<Clearance> registrars;
  if (request.clearance.limited()) registrars = registrars_of(request, document.root()["tokens"], gate);
  wire::Texts denied;
  bool adds = false;
  for (const auto& [key, value] : puts) {
    const bool is_foreign = gate.enforces() && takes_over_session(draft, key, value);
    if (is_foreign || (!registrars.empty() && !clear_record(draft, registrars, key, value))) {
      denied.push_back(key);
      continue;
    }
    adds |= !TRY(publish_record(draft, request, key, value, with_own_tags.contains(key)));
  }
  for (const std::string& key : drops) drop_record(draft, request, key);
  if (!adds) draft.keep_health();
  return denied.empty() ? "" : wire::JsonWriter().open('{').field("denied", denied).close('}').take();
}

// Writes only the worsened statuses of the stored checks in a publication, which pass every quota.
Result<> plan_failures(const Request& request, Draft& draft) {
  if (!owns_node(draft, request)) return {};
  draft.author() = request.author;
  const wire::JsonDocument document(request.body);
  for (const auto& [key, value] : document.root()["put"].text_map()) {
    const Result<registry::Check> check = own_record(registry::decode_check({key}, value), request);
    if (!check) continue;
    std::optional<registry::Check> stored = find_check(draft, check->node, check->id);
    if (!stored || stored->origin != kOriginAgent || stored->status >= check->status) continue;
    stored->status = check->status;
    stored->output = check->output;
    TRY(put_check(draft, *stored));
  }
  return {};
}

void agent_publish(const Request& request, Context& context, Respond respond) {
  const auto answer = std::make_shared<std::string>();
  const auto shared = std::make_shared<const Request>(request);
  auto plan = [&context, shared, answer](Draft& draft) -> Result<> {
    *answer = TRY(plan_publication(*shared, draft, context.gate));
    return {};
  };
  context.committer.run(
      std::move(plan), [&context, shared, answer, respond = std::move(respond)](const Result<>& committed) mutable {
        if (committed && answer->empty()) return respond(empty_reply());
        if (committed) return respond(Reply{.head = std::move(*answer), .has_denials = true});
        if (committed.error().code == Code::Exists)
          return respond(text_reply(kAgentRefused, committed.error().message));
        if (committed.error().code != Code::Refused) return respond(committed.error());
        // A quota may have refused another record, and a failed instance must not stay healthy because of that record.
        context.committer.run(
            [shared](Draft& draft) { return plan_failures(*shared, draft); },
            [error = committed.error(), respond = std::move(respond)](const Result<>&) mutable { respond(error); });
      });
}

Result<Reply> agent_leave(const Request& request, Draft& draft) {
  if (owns_node(draft, request)) delete_node(draft, request.caller.agent);
  draft.keep_health();
  return empty_reply();
}

// The parameter `peer` asks for the peer ports, instead of the ports for etcd clients.
void agent_endpoints(const Request& request, Context& context, Respond respond) {
  auto done = [peer = request.target.has("peer"), respond = std::move(respond)](const auto& members) mutable {
    if (!members) return respond(discovery::error_of(members.error()));
    wire::Texts urls;
    for (const node::MemberInfo& member : *members) {
      std::ranges::copy(peer ? member.peer_urls : member.client_urls, std::back_inserter(urls));
    }
    respond(json_reply(wire::JsonWriter().value(urls).take()));
  };
  context.member->settled_members(std::move(done));
}

// Returns the rights of the request's token; an empty object while access control is off.
void agent_rights(const Request& request, Context& context, Respond respond) {
  if (!context.live.view().ready()) return respond(fail(Code::Unavailable, "No cluster leader"));
  const Clearance& clearance = request.clearance;
  wire::JsonWriter out;
  out.open('{');
  if (clearance.enforced()) {
    out.field("subject", clearance.subject).field("rights", absl::Base64Escape(clearance.rights->encode()));
    out.optional("grant", clearance.grant);
    const auth::Token* const token = context.gate.access().judge().tables().token(auth::accessor_of(clearance.subject));
    if (token != nullptr) out.optional("expires_at_ms", token->expires_at_ms);
  }
  respond(json_reply(out.close('}').take()));
}

// The Gate has tried the needs in the body.
Result<Reply> agent_trial(const Request& /*request*/, Context& /*context*/) { return empty_reply(); }

constexpr Route kLinkRoutes[] = {
    {.method = "PUT", .path = kTrialPath, .show = agent_trial, .internal = true, .for_client = true},
    {.method = "PUT", .path = kReportPath, .call = agent_report, .internal = true},
    {.method = "PUT", .path = kPublishPath, .call = agent_publish, .internal = true},
    {.method = "PUT", .path = kLeavePath, .write = agent_leave, .internal = true},
    {.method = "GET", .path = kEndpointsPath, .call = agent_endpoints, .internal = true},
    {.method = "GET", .path = kExtractPath, .wait = fetch_part, .internal = true, .for_client = true},
    {.method = "GET", .path = kRightsPath, .call = agent_rights, .internal = true, .for_client = true},
};

}  // namespace

std::span<const Route> link_routes() { return kLinkRoutes; }

}  // namespace witan::api::consul
