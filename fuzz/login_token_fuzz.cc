// Feeds hostile tokens to LoginTokens, as simple tokens and as JWTs. The input is also signed as claims, so that
// mutations reach their parser. Checks that only the holder of the key makes valid tokens, and only for existing users.
//
// The keys derive from the input, so that the fuzzer cannot learn a signature from the comparisons that it observes.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/strings/escaping.h>

#include "core/serving/access/login_tokens.h"
#include "core/serving/access/token_uses.h"
#include "foundation/base/check.h"

namespace witan::api {
namespace {

constexpr WallTime kNow{1'000'000};
constexpr std::string_view kSubject = "user:2:alice";

void check(const AccessOptions& options, const auth::Tables& tables, std::string_view input) {
  LoginTokens tokens(options, 1);
  tokens.stated_revision(input);
  CHECK(!tokens.verify(tables, input, kNow), "a forged token is accepted");
  const std::string issued = tokens.issue(tables, "alice", kNow).value_or("");
  CHECK(tokens.verify(tables, issued, kNow) == kSubject, "an issued token is refused");

  const std::string text = issued.substr(0, issued.find('.') + 1) + absl::WebSafeBase64Escape(std::string(input));
  const std::string token = text + '.' + absl::WebSafeBase64Escape(auth::keyed_digest(tables.settings.secret, text));
  const std::optional<std::string> subject = tokens.verify(tables, token, kNow);
  CHECK(!subject || *subject == kSubject, "a token has a subject that does not exist");
  CHECK(tokens.verify(tables, token, kNow) == subject, "the cache changes the answer");
}

// The input is also the table of another member.
void check_uses(std::string_view input) {
  if (!input.starts_with(TokenUses::kNone)) return;
  TokenUses uses(seconds(300));
  const bool merged = uses.merge(input, kNow);
  CHECK(uses.encode(kNow).size() <= (merged ? input : TokenUses::kNone).size(), "the table invents uses");
}

void run(std::string_view input) {
  check_uses(input);
  const std::string key = auth::keyed_digest("key", input);
  const auth::Tables tables{.revision = 3,
                            .settings = {.enabled = true, .secret = key},
                            .users = {{.name = "alice", .created = 2, .credentials = 2}}};
  check({}, tables, input);
  check({.jwt = auth::Signer::make("HS256", {.private_key = key}).value()}, tables, input);
}

}  // namespace
}  // namespace witan::api

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  witan::api::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
