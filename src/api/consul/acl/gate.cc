#include "api/consul/acl/gate.h"

#include <utility>

#include "api/consul/acl/audit_target.h"
#include "api/consul/acl/guards.h"
#include "api/consul/acl/trial.h"
#include "api/consul/link/protocol.h"
#include "api/consul/member_client.h"
#include "foundation/http/browser_guard.h"
#include "foundation/wire/granted_token.h"
#include "foundation/wire/url.h"

namespace witan::api::consul {
namespace {

// How often a waiting request checks whether the cluster has switched ACLs on.
constexpr Duration kEnablingPoll = milliseconds(50);

Error not_enabled_yet() {
  return {Code::Unavailable, "No cluster leader has switched the ACL system on yet; try again"};
}

// Marks a denial that rests on tables which may be old, so that agents and proxies take the denial for an outage.
Result<> unconfirmed(Result<> verdict) {
  if (!verdict && discovery::is_denial(verdict.error())) verdict.error().code = Code::Unavailable;
  return verdict;
}

// Returns the needs of the request, or the denial of the first need that the caller does not meet. A route without a
// guard is denied, so that a forgotten guard cannot open an endpoint.
Result<Needs> apply_guard(RouteGuard guard, const Request& request, const Clearance& clearance, const View& view) {
  if (guard == nullptr) return fail(Code::Refused, fmt::format("{}: the endpoint has no guard", discovery::kDenied));
  Demand demand{request, view, clearance, {}};
  if (clearance.limited()) guard(demand);
  for (const auth::Need& need : demand.needs) TRY(clearance.check(need, view));
  return std::move(demand.needs);
}

}  // namespace

Gate::Gate(env::Loop& loop, node::StateClient& client, LiveView& live, const AccessOptions& options,
           RemoteAccess* remote)
    : loop_(loop), live_(live), remote_(remote), access_(loop, client, options), settings_(live.view().options().acl) {}

AccessMode Gate::mode() const {
  if (remote_ != nullptr) return remote_->mode();
  if (!access_.enabled()) return settings_.enabled ? AccessMode::Deny : AccessMode::Off;
  return access_.judge().tables().settings.default_allow ? AccessMode::Allow : AccessMode::Deny;
}

// ---- Identities

const std::string& Gate::token_of(const Credentials& credentials) {
  const bool has_own_identity = !credentials.token.empty() || (credentials.subject && remote_ == nullptr);
  return has_own_identity ? credentials.token : settings().default_token;
}

std::string Gate::exported_token(const Credentials& credentials) {
  const std::string& token = token_of(credentials);
  if (token.empty() || !access_.judge().identifies_callers()) return token;
  const auth::Token* const stored = access_.judge().token_with_secret(token);
  const bool is_valid_only_here = stored != nullptr ? stored->local : access_.subject_of_token(token).has_value();
  return is_valid_only_here ? "" : token;
}

// A token is either the secret of a stored ACL token, or the result of a user's login.
Result<std::string> Gate::subject_of(const Credentials& credentials) {
  const std::string& token = token_of(credentials);
  if (token.empty()) return credentials.subject.value_or("");
  if (token == kAnonymousSecret) return "";
  std::optional<std::string> subject;
  if (const auth::Token* const stored = access_.judge().token_with_secret(token)) {
    subject = auth::token_subject(stored->accessor);
  } else if (access_.judge().identifies_callers()) {
    subject = access_.subject_of_token(token);
  }
  // The subject must still be valid. The check assumes that access control is on, so that it also works in a trial.
  if (subject && access_.standing_if_enabled(*subject).known) return std::move(*subject);
  return fail(Code::Refused, std::string(discovery::kUnknownToken));
}

Result<Clearance> Gate::identify(const Credentials& credentials) {
  if (!enforces()) return Clearance();
  if (remote_ != nullptr) return remote_->last_known(token_of(credentials));
  if (awaits_enabling() && credentials.subject != auth::kMemberSubject) return not_enabled_yet();
  std::string subject = TRY(subject_of(credentials));
  const auth::Token* const token = access_.judge().tables().token(auth::accessor_of(subject));
  const bool is_granted = token != nullptr && token->description.starts_with(wire::kGrantDescription);
  return Clearance{access_.standing(subject).rights, std::move(subject), is_granted ? token->description : ""};
}

Clearance Gate::dns_clearance() {
  if (!enforces()) return {};
  Result<Clearance> clearance = identify({.token = settings().dns_token});
  return clearance ? std::move(*clearance) : Clearance::none();
}

std::string_view Gate::dns_obstacle() {
  if (!enforces() || awaits_enabling()) return {};
  const Credentials credentials{.token = settings().dns_token};
  const Result<Clearance> clearance = identify(credentials);
  if (!clearance) return "its token is unknown, expired or revoked";
  const auto reads_some = [&](auth::Resource resource) {
    return clearance->rights->allows_some(resource, auth::Verb::Read, {});
  };
  if (!clearance->limited() || (reads_some(auth::Resource::Service) && reads_some(auth::Resource::Node))) return {};
  return token_of(credentials).empty() ? "it has no token" : "its token lacks service:read or node:read";
}

bool Gate::has_unusable_dns_token() { return !settings().dns_token.empty() && !dns_obstacle().empty(); }

// ---- Guards

Result<> Gate::authorize(const Route& route, Request& request) {
  const RouteGuard guard = guard_of(route);
  if (guard == for_everybody) {
    request.author = {.requester = request.author.requester};
    return awaits_enabling() && route.path.starts_with("/v1/acl/") ? not_enabled_yet() : Result<>();
  }
  request.clearance = TRY(identify(request.credentials));
  const Clearance& clearance = request.clearance;
  if (!clearance.enforced()) {
    request.author = {.subject = request.author.subject, .requester = request.author.requester};
    return {};
  }
  request.author.needs = TRY(apply_guard(guard, request, clearance, live_.view()));
  request.author.limited = clearance.limited();
  request.author.subject = clearance.subject;
  // Other tokens keep Consul's meaning of `service:write`. A client agent probes from the caller's own machine.
  const bool is_granted = !clearance.grant.empty() || !auth::user_of(clearance.subject).empty();
  request.author.own_hosts_only = is_granted && !clearance.manages_acls() && remote_ == nullptr;
  const bool creates_session = route.path == "/v1/session/create";
  request.author.max_leases = creates_session ? access_.max_leases(clearance.subject) : 0;
  request.max_sessions = creates_session ? access_.max_sessions(clearance.subject) : 0;
  return {};
}

Result<> Gate::clear(const Route& route, Request& request, Draft& draft) {
  if (enforces() || request.clearance.enforced()) TRY(authorize(route, request));
  draft.author() = request.author;
  if (remote_ != nullptr && (enforces() || on_trial()) && route.path == "/v1/agent/service/register") {
    remote_->keep_registrar(token_of(request.credentials));
  }
  return {};
}

Result<Clearance> Gate::clear(const Route& route, const Request& request, const Credentials& credentials) {
  const RouteGuard guard = guard_of(route);
  if (guard == for_everybody) return Clearance();
  Clearance clearance = TRY(identify(credentials));
  TRY(apply_guard(guard, request, clearance, live_.view()));
  return clearance;
}

// ---- New requests

// Most requests are decided at once, with the rights that are known here. The other requests wait until a member has
// caught up with the leader, or until a client agent has fetched the rights again.
void Gate::admit(const Route& route, Request request, Admitted done) {
  Admission admission{route, std::move(request), std::move(done), loop_.now() + discovery::kRequestTimeout};
  const bool allows_stale = route.method == "GET" && admission.request.target.has("stale");
  // A `call` route may act without a transaction, and so without the second check at apply. Stale tables would then
  // accept a revoked token.
  const bool acts_directly = route.call != nullptr && !route.local && !route.internal;
  if (acts_directly && !allows_stale) return sync_and_authorize(std::move(admission), true);
  // A blocking query (a route with a scope) handles ?consistent by itself.
  const bool wants_current = route.scope == nullptr && admission.request.target.has("consistent");
  if (wants_current && remote_ == nullptr) return sync_and_authorize(std::move(admission), true);
  Result<> verdict = authorize(route, admission.request);
  if (remote_ == nullptr) {
    // The token or the right may be newer than this member's tables.
    const bool may_sync = live_.leaderless() == Duration::zero() || awaits_enabling();
    if (!verdict && may_sync) return sync_and_authorize(std::move(admission), false);
    return finish_admission(std::move(admission), unconfirmed(std::move(verdict)));
  }
  // This is a client agent. Cached rights decide at once only if they are fresh and allow the request.
  const std::string token = token_of(admission.request.credentials);
  if (verdict && (!admission.request.clearance.enforced() || remote_->is_fresh(token))) {
    return finish_admission(std::move(admission), {});
  }
  remote_->refresh(token, guard_.wrap([this, token, admission = std::move(admission)]() mutable {
    Result<> again = authorize(admission.route, admission.request);
    if (!remote_->is_confirmed(token)) again = unconfirmed(std::move(again));
    finish_admission(std::move(admission), std::move(again));
  }));
}

void Gate::sync_and_authorize(Admission admission, bool needs_leader) {
  live_.sync(guard_.wrap([this, needs_leader, admission = std::move(admission)](const Result<>& synced) mutable {
    if (!synced && needs_leader) return finish_admission(std::move(admission), synced);
    if (synced && awaits_enabling() && loop_.now() < admission.deadline) {
      loop_.call_at(loop_.now() + kEnablingPoll,
                    guard_.wrap([this, needs_leader, waiting = std::move(admission)]() mutable {
                      sync_and_authorize(std::move(waiting), needs_leader);
                    }));
      return;
    }
    Result<> verdict = authorize(admission.route, admission.request);
    if (!synced) verdict = unconfirmed(std::move(verdict));
    finish_admission(std::move(admission), std::move(verdict));
  }));
}

// An agent's own (internal) requests have no rate limit, so that a busy token cannot make the agent's node fail.
void Gate::finish_admission(Admission admission, Result<> verdict) {
  const Clearance& clearance = admission.request.clearance;
  // Only a certificate leaves a revoked subject here, because subject_of() rejects a revoked token.
  const bool is_denied = !verdict && discovery::is_denial(verdict.error());
  if (is_denied && remote_ == nullptr && access_.judge().is_revoked(clearance.subject))
    verdict.error().message += ". The certificate is revoked: get a new one with `witan grant`.";
  if (verdict && clearance.limited() && !admission.route.internal && !access_.admit(clearance.subject)) {
    verdict = fail(Code::Exhausted, "rate limit exceeded for this token; try again later");
  }
  admission.done(std::move(admission.request), std::move(verdict));
}

// ---- The trial

Result<Clearance> Gate::trial_clearance(const Credentials& credentials) {
  std::string subject = TRY(subject_of(credentials));
  return Clearance{access_.standing_if_enabled(subject).rights, std::move(subject)};
}

// A client agent only computes the needs and sends them to a member, because the members keep the trial's report.
void Gate::try_out(const Route& route, const Request& request, std::string_view remote) {
  // The operator manages tokens during the trial, and the report must not consist of these requests.
  const bool manages_tokens = route.path.starts_with("/v1/acl/") || route.path == "/v1/agent/token/";
  if (manages_tokens || guard_of(route) == for_everybody) return;
  if (remote_ != nullptr) {
    const Needs needs = needs_to_try(route, request, Clearance::none(), live_.view());
    return remote_->try_out(token_of(request.credentials), encode_needs(needs));
  }
  const Result<Clearance> clearance = trial_clearance(request.credentials);
  // Two internal routes carry the work of an agent's clients, and are reported as such: kExtractPath serves DNS
  // lookups, and kTrialPath brings the needs of requests that the agent has answered itself.
  const auth::TriedCaller caller{route.path == kExtractPath ? "dns" : "consul", clearance ? clearance->subject : "",
                                 std::string(remote)};
  const std::string_view target = route.path == kTrialPath ? "/v1/agent/*" : route.path;
  if (!clearance) return access_.note_missing(caller, {auth::kMissingToken, std::string(target)});
  if (!clearance->limited()) return;
  note_missing(caller, *clearance, needs_to_try(route, request, *clearance, live_.view()));
  if (route.path == kReportPath) note_missing(caller, *clearance, needs_beyond_registrars(request));
}

std::vector<auth::Need> Gate::needs_beyond_registrars(const Request& report) {
  const wire::JsonDocument document(report.body);
  if (!document.root()["tokens"]) return {};  // the agent has not learned of the trial yet
  Needs needs = needs_to_publish(report.caller.agent, live_.view());
  for (const std::string& secret : registrar_secrets(document.root()["tokens"].texts())) {
    const Result<Clearance> registrar = trial_clearance({.token = secret, .subject = ""});
    if (registrar) std::erase_if(needs, [&](const auth::Need& need) { return need.is_met_by(*registrar->rights); });
  }
  return needs;
}

// The token of DNS is a setting of the member, so the finding names the member in the place of an address.
void Gate::try_out(const dns::DnsNeed& lookup) {
  const Result<Clearance> clearance = trial_clearance({.token = settings().dns_token});
  const auth::TriedCaller caller{"dns", clearance ? clearance->subject : "", live_.view().options().name};
  if (!clearance) return access_.note_missing(caller, {auth::kMissingToken, "--dns-token"});
  if (clearance->limited()) note_missing(caller, *clearance, needs_to_try(lookup, *clearance, live_.view()));
}

void Gate::note_missing(const auth::TriedCaller& caller, const Clearance& clearance,
                        std::span<const auth::Need> needs) {
  for (const auth::Need& need : needs) {
    if (!need.is_met_by(*clearance.rights)) {
      access_.note_missing(caller, auth::missing_right(need));
    } else if (!clearance.check(need, live_.view())) {
      // The caller has the right, but the ZooKeeper ACL of the same key denies the access.
      access_.note_missing(caller, {auth::kMissingAcl, need.root + need.name});
    }
  }
}

// ---- The audit log

void Gate::audit(const Route& route, std::string_view argument, const Credentials& caller, const Result<Reply>& reply) {
  using Outcome = AuditRecord::Outcome;
  if (!access_.records()) return;
  const bool denied = reply ? reply->status == 403 || reply->has_denials : discovery::is_denial(reply.error());
  // A report only renews the lease of an agent, and `show` changes no data.
  const bool changes = route.method != "GET" && route.method != "*" && route.path != kReportPath &&
                       route.show == nullptr && route.path != kSelectPath;
  const bool is_audited = access_.audits() && (changes || route.path == "/v1/snapshot");
  if (!denied && !is_audited) return;
  // A client may send a token's secret in the place of its id by mistake. So the argument of such a path is logged only
  // after a success.
  const bool may_be_secret = route.path.starts_with("/v1/acl/") && !route.path.starts_with("/v1/acl/policy/") &&
                             !route.path.starts_with("/v1/acl/role/") && (!reply || reply->status != 200);
  std::string target(may_be_secret ? std::string_view() : argument);
  if (const std::string id = reply ? id_in_reply(route, *reply) : ""; id != argument) add_target(target, id);
  add_target(target, caller.names);
  if (target.empty() && route.path.starts_with("/v1/agent/")) target = live_.view().options().name;
  const Outcome other = reply && reply->status < 400 ? Outcome::Done : Outcome::Failed;
  access_.audit({.api = "consul",
                 .operation = fmt::format("{} {}", route.method, route.path),
                 .subject = caller.known_as.empty() ? subject_of(caller).value_or("") : caller.known_as,
                 .remote = caller.remote,
                 .target = target,
                 .outcome = denied ? Outcome::Denied : other,
                 .reason = reply || may_be_secret ? std::string_view() : reply.error().message});
}

// ---- Browsers

// The header Origin reveals a cross-site request. The header Host reveals DNS rebinding, in which the name of a foreign
// site resolves to the loopback address.
Result<> check_origin(const wire::Http1Request& http, const env::PeerInfo& peer) {
  const std::string_view authority = http.header("host");
  if (http::has_foreign_origin(http.header("origin"), authority)) {
    return fail(Code::Refused, fmt::format("{}: the request comes from a foreign web page", discovery::kDenied));
  }
  // Programs on other machines use any name of this machine, so only the host of a local client is checked.
  const env::Address client{wire::host_of_authority(peer.remote)};
  const bool is_loopback = client.is_loopback() && client.host != "localhost";  // no browser uses a Unix socket
  if (!is_loopback || is_internal(peer) || !http::has_foreign_host(authority, peer)) return {};
  return fail(Code::Refused,
              fmt::format("{}: use an IP address or localhost as the host of a loopback port", discovery::kDenied));
}

}  // namespace witan::api::consul
