#include "program/settings/access_config.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/result.h"
#include "foundation/os/files/private_file.h"

namespace witan::config {

Parsed<void> set_auth_token(AccessConfig& config, std::string_view text) {
  config.jwt.reset();
  if (text == "simple") return {};
  if (!text.starts_with("jwt,")) {
    return std::unexpected("expected simple, or jwt,priv-key=FILE,pub-key=FILE,sign-method=RS256,ttl=5m");
  }
  JwtConfig jwt;
  for (const std::string& option : std::vector<std::string>(absl::StrSplit(std::string(text.substr(4)), ','))) {
    const std::string name = option.substr(0, option.find('='));
    const std::string value = option.substr(std::min(option.size(), name.size() + 1));
    if (name == "ttl") {
      jwt.ttl = TRY(parse_duration(value));
    } else if (name == "sign-method") {
      jwt.algorithm = value;
    } else if (name == "priv-key" || name == "pub-key") {
      (name == "pub-key" ? jwt.public_key_file : jwt.private_key_file) = value;
    } else {
      return std::unexpected(fmt::format("'{}' is none of priv-key, pub-key, sign-method and ttl", name));
    }
  }
  if (jwt.algorithm.empty()) return std::unexpected("sign-method is missing");
  if (jwt.ttl < seconds(1)) return std::unexpected("the minimum of ttl is 1s");
  config.jwt = std::move(jwt);
  return {};
}

Parsed<void> set_default_policy(std::optional<bool>& default_allow, std::string_view text) {
  if (text != "allow" && text != "deny") return std::unexpected("expected allow or deny");
  default_allow = text == "allow";
  return {};
}

Parsed<void> set_filled_text(std::string& into, std::string_view text) {
  if (text.empty()) return std::unexpected("the value is empty");
  into = text;
  return {};
}

Parsed<void> set_secret_from_file(std::string& into, std::string_view path) {
  Result<std::string> secret = os::read_secret_file(std::string(path));
  if (!secret) return std::unexpected(std::move(secret.error().message));
  into = *std::move(secret);
  return {};
}

Parsed<void> set_user_limit(uint32_t& into, std::string_view text) {
  into = static_cast<uint32_t>(TRY(parse_number(text, 0, 100'000'000)));
  return {};
}

}  // namespace witan::config
