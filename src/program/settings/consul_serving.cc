#include "program/settings/consul_serving.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/wire/dns.h"
#include "foundation/wire/http1_client.h"
#include "services/discovery/host_or_address.h"

namespace witan::config {
namespace {

constexpr size_t kMaxRecursors = 8;             // a query may wait for each
constexpr size_t kLargestConsulBody = 5 << 20;  // half of the maximum of --max-request-bytes

Parsed<void> add_recursor(discovery::DnsOptions& options, const std::string& text) {
  const Result<env::Address> address = discovery::parse_host_or_address(text, 53);
  if (!address || wire::parse_ip(address->host).empty())
    return std::unexpected(fmt::format("'{}' is no IP address or IP:PORT", text));
  if (std::ranges::count(options.recursors, *address) > 0) return {};
  if (options.recursors.size() == kMaxRecursors)
    return std::unexpected(fmt::format("'{}' follows {} others", text, kMaxRecursors));
  options.recursors.push_back(*address);
  return {};
}

void warn_of_value(AgentSettings& settings, std::string_view key, std::string_view why) {
  settings.ignored_entries.push_back(fmt::format("{}: {}", settings.where(key), why));
}

void merge_body_limit(AgentSettings& settings, size_t& limit, const std::string& key, const wire::Json& value) {
  const auto wanted = value.number<size_t>();
  limit = std::min(wanted, kLargestConsulBody);
  if (limit != wanted)
    warn_of_value(settings, key, fmt::format("the limit is {} bytes, which is the highest one", limit));
}

bool is_free_header(const std::string& name, const std::string& value) {
  const std::string lower = absl::AsciiStrToLower(name);
  constexpr std::string_view kOwn[] = {"connection", "content-encoding", "content-length", "content-type",
                                       "date",       "transfer-encoding"};
  return std::ranges::count(kOwn, lower) == 0 &&
         wire::encode_http1_call({.method = "GET", .headers = {{name, value}}}).has_value();
}

}  // namespace

// Runs once for each file, and the four groups of keys are independent. A later file adds to the recursors and the
// headers, and replaces the timeout and the limits. An unusable entry does not affect the other entries of its group.
void merge_serving_keys(AgentSettings& settings, const wire::Json& root) {
  discovery::Options& options = settings.options;
  const wire::Json recursors = root["recursors"];
  for (const std::string& text : recursors.is_text() ? wire::Texts{recursors.text()} : recursors.texts()) {
    const Parsed<void> added = add_recursor(options.dns, text);
    if (!added) warn_of_value(settings, "recursors", added.error() + ", and is ignored");
  }
  const wire::Json timeout = root["dns_config"]["recursor_timeout"];
  if (timeout.duration() > Duration::zero()) {
    options.dns.recursor_timeout = timeout.duration();
  } else if (timeout) {
    warn_of_value(settings, "dns_config.recursor_timeout", "expected a time such as 2s, so it is ignored");
  }

  for (const auto& [name, value] : root["limits"].fields()) {
    const std::string key = fmt::format("limits.{:.64}", name);
    if (plain_key(name) == "kvmaxvaluesize") {
      merge_body_limit(settings, options.max_value_bytes, key, value);
    } else if (plain_key(name) == "txnmaxreqlen") {
      merge_body_limit(settings, options.max_txn_bytes, key, value);
    } else {
      settings.without_effect.insert(key);
    }
  }
  for (const auto& [name, value] : root["http_config"]["response_headers"].text_map()) {
    if (is_free_header(name, value)) {
      options.response_headers[name] = value;
    } else {
      warn_of_value(settings, "http_config.response_headers",
                    name + " is malformed or set by the server, and is ignored");
    }
  }
}

Parsed<void> set_recursors(discovery::DnsOptions& options, std::string_view text) {
  const std::vector<std::string> listed = absl::StrSplit(std::string(text), absl::ByAnyChar(", "), absl::SkipEmpty());
  if (listed.empty()) return std::unexpected("expected IP addresses, or off");
  options.recursors.clear();
  if (text == "off") return {};
  for (const std::string& one : listed) TRY(add_recursor(options, one));
  return {};
}

}  // namespace witan::config
