// /v1/connect/ca and /v1/agent/connect/ca
#include <algorithm>
#include <memory>
#include <utility>

#include "api/consul/acl/gate.h"
#include "api/consul/connect/authority.h"
#include "api/consul/connect/leaves.h"
#include "api/consul/link/protocol.h"

namespace witan::api::consul {
namespace {

Result<Reply> ca_roots(const Request& request, const View& view) {
  const Result<mesh::Roots> roots = roots_in(view);
  if (!roots && roots.error().code != Code::NotFound) return roots.error();
  std::string json = roots ? roots_json(*roots, cell_of(view.find(mesh::kRootsKey)).modified)
                           : std::string(cell_of(view.find(kCaRoot)).value.view());
  std::string pem;
  const wire::JsonDocument document(json);
  for (const wire::Json root : document.root()["Roots"].items()) pem += root["RootCert"].text();
  if (pem.empty()) return fail(Code::Corrupt, fmt::format("{} has no certificate; delete the key to get one", kCaRoot));
  if (request.target.get("pem") != "true") return json_reply(std::move(json));
  return Reply{.content_type = "application/pem-certificate-chain", .head = pem};
}

Scope roots_scope(const Request& /*request*/, const View& /*view*/) { return scope_of(topic_of(mesh::kRootsKey)); }

// ---- The configuration

Result<Reply> ca_configuration(const Request& /*request*/, const View& view) {
  const mesh::Roots roots = TRY(roots_in(view));
  const Cell cell = cell_of(view.find(mesh::kRootsKey));
  wire::JsonWriter out;
  out.open('{').field("Provider", "consul").key("Config").open('{').field("LeafCertTTL", roots.lifetimes.leaf);
  out.field("IntermediateCertTTL", roots.lifetimes.intermediate).field("RootCertTTL", roots.lifetimes.root);
  out.field("PrivateKeyType", "ec").field("PrivateKeyBits", roots.active().bits).close('}');
  out.key("State").raw("null").field("ForceWithoutCrossSigning", false);
  return json_reply(out.field("CreateIndex", cell.created).field("ModifyIndex", cell.modified).close('}').take());
}

// As in Consul, another key or another size of key makes a new root.
Result<> plan_configuration(const Request& request, Draft& draft, const Authority& authority) {
  const RequestBody body(request.body);
  const wire::Json config = body.root()["Config"];
  body.root().ignore({"State", "CreateIndex", "ModifyIndex"});
  config.ignore({"RotationPeriod", "CSRMaxPerSecond", "CSRMaxConcurrent"});
  mesh::Roots roots = TRY(roots_in(draft.view()));
  const mesh::Lifetimes defaults;
  roots.lifetimes = {config["LeafCertTTL"].duration(defaults.leaf),
                     config["IntermediateCertTTL"].duration(defaults.intermediate),
                     config["RootCertTTL"].duration(defaults.root)};
  const std::string type = config["PrivateKeyType"].text();
  const bool is_ours = body.root()["Provider"].text() == "consul" && (type.empty() || type == "ec");
  const bool has_root = !config["RootCert"].is_blank();
  const std::string given_key = config["PrivateKey"].text();
  const auto bits = config["PrivateKeyBits"].number<uint32_t>();
  const bool forced = body.root()["ForceWithoutCrossSigning"].flag();
  TRY(body.check());
  if (!is_ours || has_root) {
    return fail(Code::Invalid,
                R"(Witan supports only the Provider "consul" with the PrivateKeyType "ec", and no RootCert)");
  }
  TRY(roots.lifetimes.check());
  mesh::Root& active = roots.roots.back();
  active.longest_leaf = std::max(active.longest_leaf, roots.lifetimes.leaf);
  if (given_key.empty() && (bits == 0 || bits == active.bits)) {
    draft.put_if_different(mesh::kRootsKey, encode(roots));
    return {};
  }
  const mesh::KeyPair key = TRY(given_key.empty() ? mesh::make_key_pair(bits) : mesh::read_key_pair(given_key));
  if (key.id != active.certificate.key_id) {
    return authority.rotate(draft, std::move(roots), key,
                            forced ? mesh::Succession::Unsigned : mesh::Succession::CrossSigned);
  }
  draft.put_if_different(mesh::kRootsKey, encode(roots));
  return {};
}

Result<> plan_rotation(const Request& request, Draft& draft, const Authority& authority) {
  const RequestBody body(request.body.empty() ? "{}" : request.body);
  const bool forced = body.root()["ForceWithoutCrossSigning"].flag();
  const bool alone = body.root()["DropOldRoots"].flag();
  TRY(body.check());
  mesh::Roots roots = TRY(roots_in(draft.view()));
  const mesh::KeyPair key = TRY(mesh::make_key_pair(roots.active().bits));
  using mesh::Succession;
  return authority.rotate(draft, std::move(roots), key,
                          alone    ? Succession::Alone
                          : forced ? Succession::Unsigned
                                   : Succession::CrossSigned);
}

// The maintenance first stores the secret of a cluster that was imported without it.
template <Result<> (*kPlan)(const Request&, Draft&, const Authority&)>
void change_authority(const Request& request, Context& context, Respond respond) {
  auto plan = [request, &context](Draft& draft) {
    draft.author() = request.author;
    draft.get(mesh::kRootsKey);
    return kPlan(request, draft, *context.authority);
  };
  context.authority->create_roots(
      [&context, plan = std::move(plan), respond = std::move(respond)](const Result<>&) mutable {
        context.committer.run(std::move(plan), [respond = std::move(respond)](const Result<>& committed) mutable {
          committed ? respond(empty_reply()) : respond(committed.error());
        });
      });
}

// ---- Signatures

WaitPtr ca_leaf(const Request& request, Context& context, Respond respond) {
  return context.leaves->serve(request, std::move(respond));
}

struct LeafSigning final : Wait {
  std::unique_ptr<env::Operation> operation;
};

WaitPtr sign_order(LeafSource::Order order, Context& context, Respond respond) {
  auto wait = std::make_unique<LeafSigning>();
  wait->operation =
      context.authority->sign(std::move(order), [respond = std::move(respond)](const Result<mesh::Leaf>& leaf) mutable {
        leaf ? respond(json_reply(encode(*leaf))) : respond(leaf.error());
      });
  return wait;
}

WaitPtr sign_for_agent(const Request& request, Context& context, Respond respond) {
  return sign_order({std::string(request.target.get("service")), request.body, ""}, context, std::move(respond));
}

// An agent must not get the name of a server, because an operator may trust the roots of the mesh on the peer port.
WaitPtr certify_agent(const Request& request, Context& context, Respond respond) {
  const Options& options = context.live.view().options();
  const LeafSource::Order order{request.caller.agent, request.body, "", request.target.all("host")};
  const auto names_server = [&](const std::string& name) {
    return name.starts_with("server.") && name.ends_with('.' + options.dns.domain);
  };
  if (!options.mesh.signs_for_agents) {
    respond(fail(Code::Refused, "set auto_encrypt.allow_tls on the servers"));
  } else if (order.agent_hosts.empty() || names_server(order.service) ||
             std::ranges::any_of(order.agent_hosts, names_server)) {
    respond(fail(Code::Invalid, "the certificate of an agent needs a host, and cannot have the name of a server"));
  } else {
    return sign_order(order, context, std::move(respond));
  }
  return nullptr;
}

// The rights and the root must be current, because the result can sign for every service.
void sign_for_datacenter(const Request& request, Context& context, Respond respond) {
  context.live.sync([request, &context, respond = std::move(respond)](const Result<>& synced) mutable {
    const auto sign = [&]() -> Result<Reply> {
      TRY(Result<>(synced));
      const View& view = context.live.view();
      const auto caller = TRY(context.gate.identify(request.credentials));
      TRY(caller.check({auth::Resource::Acl, auth::Verb::Write}, view));
      return json_reply(encode(TRY(context.authority->sign_intermediate(request.target.get("for"), request.body))));
    };
    respond(sign());
  });
}

constexpr Route kAuthorityRoutes[] = {
    {.method = "GET", .path = "/v1/connect/ca/roots", .read = ca_roots, .scope = roots_scope, .needs_roots = true},
    {.method = "GET",
     .path = "/v1/agent/connect/ca/roots",
     .read = ca_roots,
     .scope = roots_scope,
     .needs_roots = true},
    {.method = "GET",
     .path = "/v1/connect/ca/configuration",
     .read = ca_configuration,
     .scope = roots_scope,
     .needs_roots = true},
    {.method = "PUT",
     .path = "/v1/connect/ca/configuration",
     .call = change_authority<plan_configuration>,
     .at_primary = always},
    {.method = "PUT", .path = "/v1/connect/ca/rotate", .call = change_authority<plan_rotation>, .at_primary = always},
    {.method = "GET",
     .path = "/v1/agent/connect/ca/leaf/",
     .missing = "Missing service name",
     .wait = ca_leaf,
     .local = true},
    {.method = "PUT", .path = kSignPath, .wait = sign_for_agent, .internal = true, .for_client = true},
    {.method = "PUT", .path = kCertificatePath, .wait = certify_agent, .internal = true},
    {.method = "PUT",
     .path = kIntermediatePath,
     .call = sign_for_datacenter,
     .internal = true,
     .for_client = true,
     .between_datacenters = true},
};

}  // namespace

std::span<const Route> authority_routes() { return kAuthorityRoutes; }

}  // namespace witan::api::consul
