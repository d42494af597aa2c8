#include "api/common/access/login_tokens.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>

#include "auth/judge.h"
#include "wire/json.h"

namespace witan::api {
namespace {

constexpr size_t kMaxVerifiedTokens = 50'000;
// In the place of a JWT's header.
constexpr std::string_view kSimpleHead = "w1";

std::string decoded_part(std::string_view part) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(std::string(part), &bytes) ? bytes : "";
}

}  // namespace

// Both kinds have the three parts of a JWT (RFC 7519), and etcd's claims.
std::optional<std::string> LoginTokens::issue(const auth::Tables& tables, std::string_view user, WallTime now) const {
  wire::JsonWriter out;
  std::string token(kSimpleHead);
  if (options_.jwt != nullptr) {
    token = absl::WebSafeBase64Escape(
        out.open('{').field("alg", options_.jwt->algorithm()).field("typ", "JWT").close('}').take());
  }
  out.open('{').field("exp", (now.ms + options_.token_ttl / milliseconds(1) + 999) / 1000);
  token +=
      '.' + absl::WebSafeBase64Escape(out.field("revision", tables.revision).field("username", user).close('}').take());
  const std::optional<std::string> signature =
      options_.jwt != nullptr ? options_.jwt->sign(token) : auth::keyed_digest(tables.settings.secret, token);
  if (!signature) return std::nullopt;
  return token + '.' + absl::WebSafeBase64Escape(*signature);
}

// The signature is checked first, with the member's own algorithm, so that no foreign JSON is parsed.
std::optional<LoginTokens::Claims> LoginTokens::read(const auth::Tables& tables, std::string_view token) const {
  if (token.size() > kMaxTokenBytes || std::ranges::count(token, '.') != 2) return std::nullopt;
  const std::string_view text = token.substr(0, token.rfind('.'));
  const std::string signature = decoded_part(token.substr(text.size() + 1));
  const bool is_signed = options_.jwt != nullptr
                             ? options_.jwt->verifies(text, signature)
                             : text.starts_with(kSimpleHead) && !tables.settings.secret.empty() &&
                                   auth::same_secret(auth::keyed_digest(tables.settings.secret, text), signature);
  if (!is_signed) return std::nullopt;
  const wire::JsonDocument document(decoded_part(text.substr(text.find('.') + 1)));
  const wire::Json in = document.root();
  constexpr uint64_t kLastSecond = uint64_t{1} << 40;
  Claims claims{in["username"].text(), in["revision"].number<uint64_t>(),
                static_cast<int64_t>(std::min(in["exp"].number<uint64_t>(), kLastSecond)) * 1000};
  return document.check() ? std::optional(std::move(claims)) : std::nullopt;
}

std::optional<std::string> LoginTokens::verify(const auth::Tables& tables, std::string_view token, WallTime now) {
  auto known = verified_.find(absl::string_view(token.data(), token.size()));
  if (known == verified_.end()) {
    std::optional<Claims> claims = read(tables, token);
    if (!claims) return std::nullopt;
    if (verified_.size() >= prune_at_) {
      absl::erase_if(verified_, [&](const auto& entry) { return entry.second.expires_at_ms <= now.ms; });
      if (verified_.size() >= kMaxVerifiedTokens) verified_.clear();
      prune_at_ = std::min(2 * verified_.size() + 64, kMaxVerifiedTokens + 64);
    }
    known = verified_.emplace(token, std::move(*claims)).first;
  }
  Claims& claims = known->second;
  if (claims.expires_at_ms <= now.ms) return std::nullopt;
  std::optional<std::string> subject = subject_of(tables, claims);
  if (subject && options_.jwt == nullptr) claims.expires_at_ms = now.ms + options_.token_ttl / milliseconds(1);
  return subject;
}

std::optional<std::string> LoginTokens::verify_signature(const auth::Tables& tables, std::string_view token) const {
  const std::optional<Claims> claims = read(tables, token);
  return claims ? subject_of(tables, *claims) : std::nullopt;
}

std::optional<std::string> LoginTokens::subject_of(const auth::Tables& tables, const Claims& claims) {
  const auth::User* const user = tables.user(claims.user);
  // A member that lags may not know the last changes before the login. The store judges the subject again.
  if (user == nullptr || user->credentials > claims.revision) return std::nullopt;
  return auth::user_subject(user->name, user->credentials);
}

}  // namespace witan::api
