#include "services/discovery/check_secrets.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include "core/auth/cipher.h"
#include "core/auth/signing.h"
#include "foundation/wire/json.h"
#include "foundation/wire/url.h"

namespace witan::discovery {
namespace {

// A shorter value is likely to appear in an output by chance.
constexpr size_t kShortestMasked = 8;
// Bounds the work for each result of a probe.
constexpr size_t kMostMasked = 64;
constexpr std::array<std::string_view, 4> kUnmaskedHeaders = {"accept", "content-type", "host", "user-agent"};
// The bytes by which a new status can grow a value. A sealed value has this room, so that the value stays sealed.
constexpr size_t kRoomForStatus = 32;

struct SplitTarget {
  std::string open;         // the target without the other two parts
  std::string credentials;  // "user:password"
  std::string query;
};

// Also splits an invalid URL, because the password in a mistyped URL is still a secret.
SplitTarget split_target(const registry::Probe& probe) {
  if (probe.kind != registry::CheckKind::Http) return {.open = probe.target};
  const size_t question = probe.target.find('?');
  SplitTarget split{.open = probe.target.substr(0, question)};
  if (question != std::string::npos) split.query = probe.target.substr(question + 1);
  const size_t scheme_end = split.open.find("://");
  const size_t authority = scheme_end == std::string::npos ? 0 : scheme_end + 3;
  const size_t at = split.open.rfind('@', split.open.find('/', authority));
  if (at != std::string::npos && at >= authority) {
    split.credentials = split.open.substr(authority, at - authority);
    split.open.erase(authority, at + 1 - authority);
  }
  if (split.open.empty()) split.open = "/";  // a check without a target would be unreadable
  return split;
}

// The texts by which a response can repeat the secrets of its request.
std::vector<std::string> repeatable_secrets(const registry::Probe& probe, const SplitTarget& target) {
  const std::string credentials = wire::url_decode(target.credentials).value_or(target.credentials);
  std::vector<std::string> secrets = {probe.body, target.query, absl::Base64Escape(credentials),
                                      credentials.substr(credentials.find(':') + 1)};
  for (const auto& [name, values] : probe.headers) {
    if (std::ranges::count(kUnmaskedHeaders, absl::AsciiStrToLower(name)) > 0) continue;
    for (const std::string& value : values) {
      secrets.push_back(value);
      if (value.contains(' ')) secrets.push_back(value.substr(value.find(' ') + 1));  // the token of "Bearer token"
    }
  }
  std::erase_if(secrets, [](const std::string& secret) { return secret.size() < kShortestMasked; });
  secrets.resize(std::min(secrets.size(), kMostMasked));
  return secrets;
}

// The key depends on all stored fields that decide who receives the secrets, or to whom Consul's API shows them.
std::string cipher_key_of(const registry::Check& stored, std::string_view secret) {
  const registry::Probe& probe = stored.probe;
  std::string key = auth::keyed_digest(secret, "witan check");
  const auto text_of = [](bool flag) { return std::string(flag ? "1" : "0"); };
  for (const std::string& field :
       {stored.node, stored.id, stored.node_address, stored.service_id, std::string(kind_name(probe.kind)),
        probe.target, probe.method, probe.tls_server_name, text_of(probe.tls_skip_verify),
        text_of(probe.disable_redirects)}) {
    key = auth::keyed_digest(key, field);
  }
  return key;
}

std::string encode_secrets(const registry::Probe& probe) {
  wire::JsonWriter out;
  out.open('{').field("target", probe.target).field("body", probe.body).key("headers").open('{');
  for (const auto& [name, values] : probe.headers) out.field(name, values);
  return out.close('}').close('}').take();
}

}  // namespace

bool has_secrets(const registry::Probe& probe) {
  return !probe.headers.empty() || !probe.body.empty() || split_target(probe).open != probe.target;
}

std::string without_secrets(std::string_view output, const registry::Probe& probe) {
  std::string text(output);
  if (!has_secrets(probe)) return text;
  const SplitTarget target = split_target(probe);
  std::vector<std::pair<std::string, std::string>> replacements = {{probe.target, target.open}};
  for (std::string& secret : repeatable_secrets(probe, target)) replacements.emplace_back(std::move(secret), "***");
  return absl::StrReplaceAll(text, replacements);
}

std::optional<std::string> CheckSeal::sealed(const registry::Check& check) const {
  if (!active || secret.empty() || !has_secrets(check.probe)) return std::nullopt;
  registry::Check stored = check;
  stored.probe.target = split_target(check.probe).open;
  stored.probe.headers.clear();
  stored.probe.body.clear();
  stored.probe.sealed = absl::Base64Escape(auth::encrypt(cipher_key_of(stored, secret), encode_secrets(check.probe)));
  stored.output = without_secrets(check.output, check.probe);
  if (std::string value = encode(stored); value.size() + kRoomForStatus <= registry::kMaxValue) return value;
  stored.output.clear();
  std::string value = encode(stored);
  stored.status = registry::Status::Passing;  // the shortest form
  if (encode(stored).size() + kRoomForStatus > registry::kMaxValue) return std::nullopt;
  return value;
}

std::string CheckSeal::value_of(const registry::Check& check) const {
  std::optional<std::string> value = sealed(check);
  return value ? std::move(*value) : encode(check);
}

std::optional<std::string> CheckSeal::opened(std::string_view key, std::string_view value) const {
  if (secret.empty() || !key.starts_with(registry::kChecks) || !value.contains(R"("sealed")")) return std::nullopt;
  Result<registry::Check> check = registry::decode_check({std::string(key)}, value);
  // Plain secrets replace all sealed secrets, because a further header could direct the request to another receiver.
  if (!check || has_secrets(check->probe)) return std::nullopt;
  std::string encrypted;
  if (!absl::Base64Unescape(check->probe.sealed, &encrypted)) return std::nullopt;
  const std::optional<std::string> plain = auth::decrypt(cipher_key_of(*check, secret), encrypted);
  if (!plain) return std::nullopt;
  const wire::JsonDocument document(*plain);
  registry::Probe& probe = check->probe;
  probe.sealed.clear();
  probe.target = document.root()["target"].text();
  probe.body = document.root()["body"].text();
  for (const auto& [name, values] : document.root()["headers"].fields()) probe.headers.emplace(name, values.texts());
  return encode(*check);
}

}  // namespace witan::discovery
