#include "api/consul/login/method.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <cstddef>
#include <set>
#include "foundation/base/json.h"
#include "foundation/wire/url.h"

namespace witan::api::consul {

namespace {

constexpr std::string_view kJwtAlgorithms[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                               "PS512", "ES256", "ES384", "ES512", "EdDSA"};
constexpr size_t kMaxClaimMappings = 128;

// As in Consul, zero selects the default, and a negative value means zero.
void read_leeway(Duration& into, const wire::Json& value) {
  if ((value.is_text() ? value.text() : value.encoded()).starts_with('-')) {
    into = Duration::zero();
  } else if (value.duration() != Duration::zero()) {
    into = value.duration();
  }
}

// Consul takes one text in the place of a list.
wire::Texts one_or_more(const wire::Json& value) { return value.is_text() ? wire::Texts{value.text()} : value.texts(); }

Result<> read_key_source(AuthMethod& method, const wire::Json& in) {
  method.public_keys = one_or_more(in["JWTValidationPubKeys"]);
  const KeyServer direct{in["JWKSURL"].text(), false, in["JWKSCACert"].text()};
  const KeyServer issuer{in["OIDCDiscoveryURL"].text(), true, in["OIDCDiscoveryCACert"].text()};
  if (std::ranges::count(std::array{method.public_keys.empty(), direct.url.empty(), issuer.url.empty()}, false) != 1) {
    return fail(Code::Invalid, "exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL must be set");
  }
  method.key_server = issuer.url.empty() ? direct : issuer;
  if (!method.key_server.url.empty()) TRY(wire::parse_http_url(method.key_server.url));
  if (!method.key_server.authorities.empty() &&
      !method.key_server.authorities.contains("-----BEGIN CERTIFICATE-----")) {
    return fail(Code::Invalid, "JWKSCACert and OIDCDiscoveryCACert are certificates in PEM, and no paths");
  }
  return {};
}

Result<wire::TextMap> read_mappings(const wire::Json& in, std::string_view field) {
  wire::TextMap mappings = in[field].text_map();
  std::set<std::string> names;
  for (const auto& [claim, name] : mappings) names.insert(name);
  if (names.size() == mappings.size() && names.size() <= kMaxClaimMappings) return mappings;
  return fail(Code::Invalid,
              fmt::format("{} has at most {} claims, each with a name of its own", field, kMaxClaimMappings));
}

// An unknown field is an error, because it may be a restriction.
Result<> read_method_config(AuthMethod& method) {
  const wire::JsonDocument document(method.config, wire::JsonDocument::UnknownFields::Refuse);
  const wire::Json in = document.root();
  in.ignore({"VerboseOIDCLogging"});
  TRY(read_key_source(method, in));
  method.value_mappings = TRY(read_mappings(in, "ClaimMappings"));
  method.list_mappings = TRY(read_mappings(in, "ListClaimMappings"));
  method.rules = {.issuer = in["BoundIssuer"].text(), .audiences = one_or_more(in["BoundAudiences"])};
  read_leeway(method.rules.clock_skew, in["ClockSkewLeeway"]);
  read_leeway(method.rules.assumed_lifetime, in["ExpirationLeeway"]);
  read_leeway(method.rules.assumed_age, in["NotBeforeLeeway"]);
  method.algorithms = one_or_more(in["JWTSupportedAlgs"]);
  for (const std::string& algorithm : method.algorithms) {
    if (std::ranges::count(kJwtAlgorithms, algorithm) > 0) continue;
    return fail(Code::Invalid, fmt::format("JWTSupportedAlgs: expected some of {}", fmt::join(kJwtAlgorithms, ", ")));
  }
  if (method.key_server.is_issuer) {
    method.rules.is_openid = true;
    method.rules.issuer = method.key_server.url;
    method.key_server.chooses_algorithms = method.algorithms.empty();
  }
  if (method.algorithms.empty()) method.algorithms.assign(std::begin(kJwtAlgorithms), std::end(kJwtAlgorithms));
  return document.check();
}

}  // namespace

Result<AuthMethod> parse_auth_method(std::string_view json) {
  const auto invalid = [](const std::string& why) { return fail(Code::Invalid, "Invalid Auth Method: " + why); };
  const wire::JsonDocument document(json);
  const wire::Json in = document.root();
  AuthMethod method{.name = in["Name"].text(),
                    .display_name = in["DisplayName"].text(),
                    .description = in["Description"].text(),
                    .token_ttl = in["MaxTokenTTL"].duration(),
                    .locality = in["TokenLocality"].text(),
                    .config = in["Config"].encoded()};
  const std::string type = in["Type"].text();
  TRY(document.check());
  if (type != "jwt") return invalid(fmt::format("Witan has only the Type jwt, and not {:.60}", json_string(type)));
  if (!in["NamespaceRules"].is_blank()) return invalid("Witan has no namespaces");
  if (!method.locality.empty() && method.locality != "local" && method.locality != "global")
    return invalid("TokenLocality is local or global");
  if (const Result<> read = read_method_config(method); !read) return invalid(read.error().message);
  return method;
}

void write_auth_method(wire::JsonWriter& out, const AuthMethod& method) {
  out.field("Name", method.name).field("Type", "jwt").optional("DisplayName", method.display_name);
  out.optional("Description", method.description).optional("MaxTokenTTL", method.token_ttl);
  out.optional("TokenLocality", method.locality);
  if (!method.config.empty()) out.key("Config").raw(method.config);
}

}  // namespace witan::api::consul
