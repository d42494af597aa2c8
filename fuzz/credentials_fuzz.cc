// Reads one text as a JKS file, as rules for Kerberos names, and as the parts of a login with a JWT. Checks that there
// is no crash, that no key verifies a made-up signature, and that an auth method keeps its meaning when it is stored.
// The lines of the text also serve as the variables for proxies, and as a name with its constraint.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <openssl/x509v3.h>

#include "api/consul/login/key_set.h"
#include "api/consul/login/method.h"
#include "api/zookeeper/kerberos/short_names.h"
#include "foundation/base/check.h"
#include "foundation/os/java_key_store.h"
#include "foundation/os/name_constraints.h"
#include "services/discovery/proxy_choice.h"

namespace witan::api::consul {
namespace {

std::string stored_form_of(const AuthMethod& method) {
  wire::JsonWriter out;
  write_auth_method(out.open('{'), method);
  return out.close('}').take();
}

void read_as_login(const std::string& text) {
  const Jwt jwt = parse_jwt(text).value_or(Jwt{.algorithm = "ES256", .claims = text});
  if (check_claims(jwt, {.issuer = "i", .audiences = {"a"}}, {1000})) {
    CHECK(find_claim(wire::JsonDocument(jwt.claims).root(), "/iss").has_value());
  }
  if (Result<KeySet> keys = KeySet::of_jwks(text)) CHECK(!keys->verifies(jwt));
  if (const Result<AuthMethod> method = parse_auth_method(text)) {
    const Result<AuthMethod> again = parse_auth_method(stored_form_of(*method));
    CHECK(again && again->rules.audiences == method->rules.audiences &&
          again->key_server.url == method->key_server.url);
  }
}

void read_as_java(const std::string& text) {
  for (const char* const password : {"", "example"}) {
    if (const auto store = os::parse_java_key_store(text, password)) CHECK(store->key.empty() == store->chain.empty());
  }
  if (const auto names = zookeeper::ShortNames::parse({text, "R", true, true})) {
    CHECK(!names->id_of("a/b@R").empty() && !names->id_of(text + "@R").empty());
  }
}

void read_as_proxy(const std::string& proxy, const std::string& exceptions) {
  const discovery::ProxyVariables variables{proxy, proxy, exceptions};
  CHECK(!proxy_for(wire::parse_http_url("http://127.0.0.1/").value(), variables));
  for (const char* const text : {"https://a.example:8443/", "http://192.0.2.1/", "http://[2001:db8::1]/"}) {
    const wire::HttpUrl url = wire::parse_http_url(text).value();
    CHECK(!proxy_for(url, variables) || discovery::proxy_for(url, {proxy, proxy, ""}));
  }
}

void read_as_constraint(const std::string& name, const std::string& constraint) {
  using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
  const auto certificate_with = [](int extension, const std::string& value) {
    Certificate made(X509_new(), X509_free);
    X509_EXTENSION* const added = X509V3_EXT_conf_nid(nullptr, nullptr, extension, value.c_str());
    if (added == nullptr) return Certificate(nullptr, X509_free);
    X509_add_ext(made.get(), added, -1);
    X509_EXTENSION_free(added);
    return made;
  };
  if (name.contains(',') || constraint.contains(',')) return;  // a comma would begin a further name
  for (const char* const kind : {"DNS:", "email:", "URI:"}) {
    const Certificate leaf = certificate_with(NID_subject_alt_name, kind + name);
    const Certificate permits = certificate_with(NID_name_constraints, "permitted;" + (kind + constraint));
    const Certificate excludes = certificate_with(NID_name_constraints, "excluded;" + (kind + constraint));
    if (!leaf || !permits || !excludes) continue;
    CHECK(!os::go_permits_names(permits.get(), leaf.get()) || !os::go_permits_names(excludes.get(), leaf.get()));
  }
}

}  // namespace
}  // namespace witan::api::consul

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  witan::api::consul::read_as_login(text);
  witan::api::consul::read_as_java(text);
  const std::string first = text.substr(0, text.find('\n'));
  const std::string last = text.substr(text.rfind('\n') + 1);
  witan::api::consul::read_as_proxy(first, last);
  witan::api::consul::read_as_constraint(first, last);
  return 0;
}
