#include "api/consul/login/jwt.h"

#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <algorithm>
#include <vector>
#include "foundation/base/text.h"

namespace witan::api::consul {

namespace {

// Json::operator[] ignores the case and underscores, which would let one claim stand for another.
std::optional<wire::Json> exact_child(const wire::Json& parent, std::string_view name) {
  if (parent.is_list()) {
    const std::vector<wire::Json> items = parent.items();
    const size_t index = whole_text_as<size_t>(name).value_or(items.size());
    if (index < items.size() && items[index]) return items[index];
  } else if (parent.is_object()) {
    for (const auto& [field, value] : parent.fields()) {
      if (field == name && value) return value;
    }
  }
  return std::nullopt;
}

std::string text_claim(const wire::Json& object, std::string_view name) {
  const std::optional<wire::Json> value = exact_child(object, name);
  return value && value->is_text() ? value->text() : "";
}

// In seconds since 1970; 0 if the claim is missing.
Result<double> time_claim(const wire::Json& claims, std::string_view name) {
  const std::optional<wire::Json> value = exact_child(claims, name);
  double time = 0;
  const bool is_valid = !value || absl::SimpleAtod(value->encoded(), &time);
  if (!is_valid) return fail(Code::Refused, fmt::format("the claim {} is no number", name));
  return time;
}

Result<> check_claimed_times(const wire::Json& claims, const ClaimRules& rules, WallTime now) {
  const auto in_seconds = [](Duration span) { return std::chrono::duration<double>(span).count(); };
  const double issued = TRY(time_claim(claims, "iat"));
  const double not_before = TRY(time_claim(claims, "nbf"));
  double begin = std::max(issued, not_before);
  double end = TRY(time_claim(claims, "exp"));
  if (end == 0 && (begin == 0 || rules.is_openid)) return fail(Code::Refused, "the token has no expiration time");
  if (end == 0) end = begin + in_seconds(rules.assumed_lifetime);
  if (begin == 0 && !rules.is_openid) begin = end - in_seconds(rules.assumed_age);
  const double now_s = static_cast<double>(now.ms) / 1000;
  if (now_s - in_seconds(rules.clock_skew) > end) return fail(Code::Refused, "the token is expired");
  if (now_s + in_seconds(rules.clock_skew) < begin)
    return fail(Code::Refused, "the token is not valid yet, by its iat and nbf or else by NotBeforeLeeway");
  return {};
}

bool fits_audience(const wire::Json& claims, const ClaimRules& rules) {
  wire::Texts named;
  if (const std::optional<wire::Json> audience = exact_child(claims, "aud")) {
    named = audience->is_list() ? audience->texts() : wire::Texts{audience->text()};
  }
  if (rules.audiences.empty()) return named.empty() || rules.is_openid;
  return std::ranges::find_first_of(named, rules.audiences) != named.end();
}

}  // namespace

Result<Jwt> parse_jwt(std::string_view text) {
  if (text.size() > kMaxJwtBytes) return fail(Code::Refused, "the token is larger than 32 KiB");
  text = trimmed(text);
  const std::vector<std::string> parts = absl::StrSplit(std::string(text), absl::MaxSplits('.', 3));
  Jwt jwt{.signed_part = std::string(text.substr(0, text.rfind('.')))};
  std::string header_text;
  const bool is_decoded = parts.size() == 3 && absl::WebSafeBase64Unescape(parts[0], &header_text) &&
                          absl::WebSafeBase64Unescape(parts[1], &jwt.claims) &&
                          absl::WebSafeBase64Unescape(parts[2], &jwt.signature);
  const wire::JsonDocument header(header_text);
  if (!is_decoded || !header.root().is_object() || !wire::JsonDocument(jwt.claims).root().is_object()) {
    return fail(Code::Refused, "the token is no signed JWT");
  }
  if (exact_child(header.root(), "crit")) return fail(Code::Refused, "the token has a critical extension");
  jwt.algorithm = text_claim(header.root(), "alg");
  jwt.key_id = text_claim(header.root(), "kid");
  return jwt;
}

Result<> check_claims(const Jwt& jwt, const ClaimRules& rules, WallTime now) {
  const wire::JsonDocument document(jwt.claims);
  const wire::Json claims = document.root();
  TRY(check_claimed_times(claims, rules, now));
  if (!rules.issuer.empty() && text_claim(claims, "iss") != rules.issuer)
    return fail(Code::Refused, "the token has another issuer");
  if (!fits_audience(claims, rules)) return fail(Code::Refused, "the audience of the token is not in BoundAudiences");
  return {};
}

std::optional<wire::Json> find_claim(const wire::Json& claims, std::string_view name) {
  if (!name.starts_with('/')) return exact_child(claims, name);
  std::optional<wire::Json> value = claims;
  for (const std::string& step : std::vector<std::string>(absl::StrSplit(std::string(name.substr(1)), '/'))) {
    if (value) value = exact_child(*value, absl::StrReplaceAll(step, {{"~1", "/"}, {"~0", "~"}}));
  }
  return value;
}

}  // namespace witan::api::consul
