// Reads a text as the rules of a policy. Checks that an error names a line, and that the compiled rights survive their
// encoding and obey each exact rule that denies.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "api/consul/acl/rules.h"
#include "core/auth/rights.h"
#include "foundation/base/check.h"

namespace witan::api::consul {
namespace {

void fuzz(std::string_view text) {
  const auto rules = parse_rules(text);
  if (!rules) {
    const std::string& message = rules.error().message;
    CHECK(message.contains(": line ") || message.contains("JSON"), "{}", message);
    return;
  }
  const auth::Rights rights = auth::Rights::compile({}, *rules, true);
  CHECK(auth::Rights::decode(rights.encode()).value().digest() == rights.digest());
  for (const auth::Rule& rule : *rules) {
    if (rule.prefix || rule.level != auth::Rule::Level::Deny) continue;
    CHECK(rights.is_root() || !rights.allows(rule.resource, auth::Verb::Read, rule.name));
  }
}

}  // namespace
}  // namespace witan::api::consul

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::api::consul::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
