#include "core/serving/access/login_tokens.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>

#include "core/auth/judge.h"
#include "core/serving/access/token_uses.h"
#include "foundation/base/coding.h"
#include "foundation/wire/json.h"

namespace witan::api {
namespace {

constexpr size_t kMaxVerifiedTokens = 50'000;
// In the place of a JWT's header.
constexpr std::string_view kSimpleHead = "w1";

std::string decoded_part(std::string_view part) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(std::string(part), &bytes) ? bytes : "";
}

bool has_form_of_login(std::string_view token) {
  return token.size() <= LoginTokens::kMaxTokenBytes && std::ranges::count(token, '.') == 2;
}

}  // namespace

// Two restores of one backup with equal settings have the same cluster id, but their new passwords have other salts.
std::string LoginTokens::origin_of(const std::string& password) const {
  constexpr size_t kOriginBytes = 9;
  return absl::WebSafeBase64Escape(
      auth::keyed_digest(password, "cluster " + std::to_string(cluster_id_)).substr(0, kOriginBytes));
}

// Both kinds have the three parts of a JWT (RFC 7519), and etcd's claims.
std::optional<std::string> LoginTokens::issue(const auth::Tables& tables, std::string_view user, WallTime now,
                                              LoginKind kind, uint32_t credentials) const {
  const auth::User* const record = tables.user(user);
  if (record == nullptr) return std::nullopt;
  wire::JsonWriter out;
  std::string token(kSimpleHead);
  if (options_.jwt != nullptr) {
    token = absl::WebSafeBase64Escape(
        out.open('{').field("alg", options_.jwt->algorithm()).field("typ", "JWT").close('}').take());
  }
  out.open('{').field("exp", (now.ms + options_.token_ttl / milliseconds(1) + 999) / 1000);
  const bool is_previous = record->has_previous() && credentials == record->previous.credentials;
  out.field("witan_origin", origin_of(is_previous ? record->previous.password : record->password));
  out.optional("witan_console", kind == LoginKind::Console);
  token +=
      '.' + absl::WebSafeBase64Escape(out.field("revision", tables.revision).field("username", user).close('}').take());
  const std::optional<std::string> signature =
      options_.jwt != nullptr ? options_.jwt->sign(token) : auth::keyed_digest(tables.settings.secret, token);
  if (!signature) return std::nullopt;
  return token + '.' + absl::WebSafeBase64Escape(*signature);
}

std::optional<LoginTokens::Claims> LoginTokens::claims_of(std::string_view token) {
  if (!has_form_of_login(token)) return std::nullopt;
  const size_t begin = token.find('.') + 1;
  const wire::JsonDocument document(decoded_part(token.substr(begin, token.rfind('.') - begin)));
  const wire::Json in = document.root();
  constexpr uint64_t kLastSecond = uint64_t{1} << 40;
  Claims claims{in["username"].text(), in["revision"].number<uint64_t>(),
                static_cast<int64_t>(std::min(in["exp"].number<uint64_t>(), kLastSecond)) * 1000,
                in["witan_origin"].text(), in["witan_console"].flag()};
  return document.check() ? std::optional(std::move(claims)) : std::nullopt;
}

// A member that lags may not know the last changes before the login. The store judges the subject again.
std::optional<uint32_t> LoginTokens::password_behind(const Claims& claims, const auth::User& user) const {
  const bool fits_current = claims.origin.empty() || claims.origin == origin_of(user.password);
  if (fits_current && user.credentials <= claims.revision) return user.credentials;
  if (user.has_previous() && claims.origin == origin_of(user.previous.password)) return user.previous.credentials;
  return std::nullopt;
}

// The signature is checked with the member's own algorithm, whatever the header of the token says.
std::optional<LoginTokens::Verified> LoginTokens::read(const auth::Tables& tables, std::string_view token) const {
  if (!has_form_of_login(token)) return std::nullopt;
  const std::string_view text = token.substr(0, token.rfind('.'));
  const std::string signature = decoded_part(token.substr(text.size() + 1));
  const bool is_signed = options_.jwt != nullptr
                             ? options_.jwt->verifies(text, signature)
                             : text.starts_with(kSimpleHead) && !tables.settings.secret.empty() &&
                                   auth::same_secret(auth::keyed_digest(tables.settings.secret, text), signature);
  if (!is_signed) return std::nullopt;
  std::optional<Claims> claims = claims_of(token);
  if (!claims) return std::nullopt;
  const auth::User* const user = tables.user(claims->user);
  const std::optional<uint32_t> credentials = user == nullptr ? std::nullopt : password_behind(*claims, *user);
  if (!credentials || claims->is_logged_out(*user)) return std::nullopt;
  // A valid signature has at least 32 bytes.
  return Verified{std::move(*claims), *credentials, get_fixed64(signature.data())};
}

std::optional<std::string> LoginTokens::verify(const auth::Tables& tables, std::string_view token, WallTime now) {
  auto known = verified_.find(absl::string_view(token.data(), token.size()));
  if (known == verified_.end()) {
    std::optional<Verified> fresh = read(tables, token);
    if (!fresh) return std::nullopt;
    if (verified_.size() >= prune_at_) {
      absl::erase_if(verified_, [&](const auto& entry) { return entry.second.claims.expires_at_ms <= now.ms; });
      if (verified_.size() >= kMaxVerifiedTokens) verified_.clear();
      prune_at_ = std::min(2 * verified_.size() + 64, kMaxVerifiedTokens + 64);
    }
    known = verified_.emplace(token, std::move(*fresh)).first;
  }
  const auth::User* const user = tables.user(known->second.claims.user);
  if (user == nullptr || !user->accepts_password_of(known->second.credentials)) {
    // A token without an origin may belong to the new password, if this member has lagged.
    verified_.erase(known);
    return verify(tables, token, now);
  }
  if (known->second.claims.is_logged_out(*user)) return std::nullopt;
  const bool is_alive = use(known->second, now);
  return is_alive ? std::optional(auth::user_subject(user->name, known->second.credentials)) : std::nullopt;
}

bool LoginTokens::use(Verified& token, WallTime now) const {
  const bool is_alive_here = now.ms < token.claims.expires_at_ms;
  if (options_.jwt != nullptr) return is_alive_here;
  TokenUses* const uses = options_.token_uses.get();
  if (!is_alive_here && (uses == nullptr || !uses->is_in_use(token.id, now))) return false;
  token.claims.expires_at_ms = now.ms + options_.token_ttl / milliseconds(1);
  // Only the first use of each second is shared, so that the threads rarely write the same memory.
  const int64_t second = (now.ms + 999) / 1000;
  if (uses != nullptr && second != token.noted_second) uses->note(token.id, now);
  token.noted_second = second;
  return true;
}

std::optional<std::string> LoginTokens::verify_signature(const auth::Tables& tables, std::string_view token) const {
  const std::optional<Verified> verified = read(tables, token);
  if (!verified) return std::nullopt;
  return auth::user_subject(verified->claims.user, verified->credentials);
}

std::optional<uint64_t> LoginTokens::stated_revision(std::string_view token) const {
  const auto known = verified_.find(absl::string_view(token.data(), token.size()));
  if (known != verified_.end()) return known->second.claims.revision;
  const std::optional<Claims> claims = claims_of(token);
  return claims ? std::optional(claims->revision) : std::nullopt;
}

}  // namespace witan::api
