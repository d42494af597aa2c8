// Reads one text as a JKS file, as rules for Kerberos names, and as the parts of a login with a JWT. Checks that there
// is no crash, that no key verifies a made-up signature, and that an auth method keeps its meaning when it is stored.
#include <cstddef>
#include <cstdint>
#include <string>

#include "api/consul/login/key_set.h"
#include "api/consul/login/method.h"
#include "api/zookeeper/kerberos/short_names.h"
#include "foundation/base/check.h"
#include "foundation/os/java_key_store.h"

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

}  // namespace
}  // namespace witan::api::consul

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  witan::api::consul::read_as_login(text);
  witan::api::consul::read_as_java(text);
  return 0;
}
