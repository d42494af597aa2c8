#include "simulation/sim/datacenters/administrator.h"

#include <algorithm>

#include <fmt/ranges.h>

namespace witan::sim::datacenters {
namespace {

using Request = Administrator::Request;

constexpr std::array kRoleNames = {"red", "green", "blue", "black"};
constexpr size_t kFirstRoles = 2;

Datacenter home_of(size_t token) { return token < kFirstLocalToken ? Datacenter::Primary : Datacenter::Secondary; }

std::string role_body(const std::string& name, const std::string& right) {
  return fmt::format(R"({{"Name":"{}","Policies":[{{"Name":"{}"}}]}})", name, right);
}

Request create_policy(const std::string& right) {
  const std::string rules =
      fmt::format(R"(key_prefix "{0}" {{ policy = "read" }} service "{0}" {{ policy = "read" }})", right);
  return {"policies created", "PUT /v1/acl/policy",
          wire::JsonWriter().open('{').field("Name", right).field("Rules", rules).close('}').take()};
}

std::string intention_target(const std::string& source) {
  return fmt::format("/v1/connect/intentions/exact?source={}&destination={}", source, kDestination);
}

Request put_intention(const std::string& source, bool allows) {
  return {"intentions written", "PUT " + intention_target(source),
          allows ? R"({"Action":"allow"})" : R"({"Action":"deny"})"};
}

Request register_destination(const Site& site) {
  wire::JsonWriter out;
  out.open('{').field("Node", "destination").field("Address", Network::host_of(site.destination->machine()));
  out.key("Service").open('{').field("Service", "sidecar").field("Kind", "connect-proxy").field("Port", kMeshPort);
  out.key("Proxy").open('{').field("DestinationServiceName", kDestination).close('}').close('}');
  return {"instances registered", "PUT /v1/catalog/register", out.close('}').take(), site.datacenter};
}

}  // namespace

Administrator::Administrator(Deployment& deployment) : HttpCaller(deployment, 2 * deployment.plan.clients.think) {}

void Administrator::send(const Request& request) {
  client_.use(pick(rng_, deployment_.site(request.datacenter).members));
  client_.request(kManagementSecret, request.line, request.body, [this, request] {
    const std::string text = fmt::format("{} {}", request.line, request.body);
    if (succeeded()) return deployment_.note(request.event, text);
    deployment_.note("changes without success", fmt::format("{}: {}", text, client_.answer().body));
  });
}

std::vector<Request> Administrator::initial_data() const {
  std::vector<Request> requests = {put_intention("*", true)};
  for (const Site& site : deployment_.sites) {
    requests.push_back(register_destination(site));
    for (const char* const right : kRights) {
      for (size_t i = 0; i < kEntriesPerRight; ++i) {
        requests.push_back({"entries written", fmt::format("PUT /v1/kv/{}{}", right, i), "value", site.datacenter});
      }
    }
  }
  return requests;
}

std::optional<Request> Administrator::next_missing() {
  const auth::Tables& primary = tables(Datacenter::Primary);
  if (primary.policies.size() < kRights.size()) return create_policy(kRights[primary.policies.size()]);
  for (size_t i = 0; i < kFirstRoles; ++i) {
    if (primary.role(kRoleNames[i]) == nullptr) return create_role(kRoleNames[i]);
  }
  for (size_t number = 0; number < kTokens; ++number) {
    if (find_token(number) == nullptr) return create_token(number, Duration::zero());
  }
  return std::nullopt;
}

// The secondary forwards some of the changes to the primary.
void Administrator::call_at_random() {
  constexpr std::array kChanges = {&Administrator::change_token, &Administrator::change_token,
                                   &Administrator::change_role, &Administrator::change_role,
                                   &Administrator::change_intention};
  Request request = (this->*pick(rng_, kChanges))();
  if (rng_.chance(1, 8)) request.datacenter = Datacenter::Secondary;
  send(request);
}

// ---- Tokens

const auth::Token* Administrator::find_token(size_t number) const {
  const std::vector<auth::Token>& tokens = tables(home_of(number)).tokens;
  const auto found = std::ranges::find(tokens, secret_of(number), &auth::Token::secret);
  if (found == tokens.end()) return nullptr;
  return found->expires_at_ms == 0 || found->expires_at_ms > loop_.wall().ms ? &*found : nullptr;
}

// The description repeats the ids of the roles for the Recorder.
std::string Administrator::draw_links(size_t number) {
  if (number == kReplicationToken) return fmt::format(R"("Policies":[{{"ID":"{}"}}])", auth::kManagementPolicy);
  if (number < kServices.size())
    return fmt::format(R"("ServiceIdentities":[{{"ServiceName":"{}"}}])", kServices[number]);
  std::vector<std::string> ids;
  std::vector<std::string> links;
  for (const auth::Role& role : tables(home_of(number)).roles) {
    if (rng_.chance(1, 3)) continue;
    ids.push_back(role.id);
    links.push_back(fmt::format(R"({{"ID":"{}"}})", role.id));
  }
  std::string fields = fmt::format(R"("Description":"{}","Roles":[{}])", fmt::join(ids, " "), fmt::join(links, ","));
  if (rng_.chance(1, 2)) fields += fmt::format(R"(,"Policies":[{{"Name":"{}"}}])", pick(rng_, kRights));
  return fields;
}

// Half of the tokens also get the accessor of a former token with their secret.
Request Administrator::create_token(size_t number, Duration ttl) {
  std::string fields = fmt::format(R"("SecretID":"{}","Local":{},{})", secret_of(number), number >= kFirstLocalToken,
                                   draw_links(number));
  if (rng_.chance(1, 2)) fields += fmt::format(R"(,"AccessorID":"acce5500-0000-0000-0000-{:012}")", number);
  const bool expires = ttl > Duration::zero();
  if (expires) fields += fmt::format(R"(,"ExpirationTTL":"{}")", wire::duration_text(ttl));
  return {expires ? "expiring tokens created" : "tokens created", "PUT /v1/acl/token", '{' + fields + '}',
          home_of(number)};
}

std::optional<Request> Administrator::deletion_of(size_t number) const {
  const auth::Token* const token = find_token(number);
  if (token == nullptr) return std::nullopt;
  return Request{number == kReplicationToken ? "replication tokens deleted" : "tokens deleted",
                 "DELETE /v1/acl/token/" + token->accessor, "", home_of(number)};
}

Request Administrator::change_token() {
  const size_t number = rng_.below(kTokens);
  const auth::Token* const token = find_token(number);
  if (token == nullptr) return create_token(number, milliseconds(rng_.chance(1, 3) ? rng_.between(500, 6000) : 0));
  const std::string target = "/v1/acl/token/" + token->accessor;
  // The replication token is seldom deleted, because the secondary copies nothing without that token.
  if (rng_.chance(1, number == kReplicationToken ? 8 : 2)) return deletion_of(number).value();
  return {"tokens changed", "PUT " + target, '{' + draw_links(number) + '}', home_of(number)};
}

// ---- Roles and intentions

Request Administrator::create_role(const std::string& name) {
  return {"roles created", "PUT /v1/acl/role", role_body(name, pick(rng_, kRights))};
}

Request Administrator::change_role() {
  const auth::Tables& primary = tables(Datacenter::Primary);
  const std::string name = pick(rng_, kRoleNames);
  if (const auth::Role* const role = primary.role(name)) {
    if (rng_.chance(1, 3)) return {"roles deleted", "DELETE /v1/acl/role/" + role->id};
    return {"roles changed", "PUT /v1/acl/role/" + role->id, role_body(name, pick(rng_, kRights))};
  }
  if (primary.roles.empty() || rng_.chance(1, 2)) return create_role(name);
  const auth::Role& renamed = pick(rng_, primary.roles);
  const std::string& right = primary.policy(renamed.links.policies.front())->name;
  return {"roles renamed", "PUT /v1/acl/role/" + renamed.id, role_body(name, right)};
}

Request Administrator::change_intention() {
  constexpr std::array kSources = {"*", kServices[1], kServices[2]};
  const std::string source = pick(rng_, kSources);
  if (rng_.chance(1, 3)) return {"intentions deleted", "DELETE " + intention_target(source)};
  return put_intention(source, rng_.chance(2, 3));
}

}  // namespace witan::sim::datacenters
