// The keys of Consul's files that shape the answers of HTTP and DNS.
#pragma once

#include <string_view>

#include "program/settings/consul_settings.h"
#include "program/settings/values.h"

namespace witan::config {

// Merges `recursors`, `dns_config.recursor_timeout`, `limits` and `http_config.response_headers`. Releases have
// accepted any value of these keys, so an unusable value is only a warning.
void merge_serving_keys(AgentSettings& settings, const wire::Json& root);

// Replaces the recursors by a list with commas; "off" removes them.
Parsed<void> set_recursors(discovery::DnsOptions& options, std::string_view text);

}  // namespace witan::config
