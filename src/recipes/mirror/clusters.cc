#include "recipes/mirror/clusters.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/connection/pager.h"
#include "foundation/base/json.h"

namespace witan::mirror {

void Clusters::read_source(client::Api::Done<client::ResponseHeader> done) const {
  const client::RangeRequest request{.key = range_of(prefixes.source).key, .count_only = true};
  source.range(request, kRequestTimeout,
               [done = std::move(done)](const Result<client::RangeResponse>& response) mutable {
                 if (!response) return done(described("source", response.error()));
                 done(response->header);
               });
}

client::RangeRequest range_of(const std::string& prefix) {
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .range_end = client::prefix_end(prefix)};
}

Error described(std::string_view cluster, const Error& error) {
  using enum client::ErrorKind;
  constexpr client::ErrorKind kDenials[] = {PermissionDenied, AuthenticationFailed, NoCredentials, InvalidToken};
  const bool is_denial = !client::is_passing(error) && std::ranges::count(kDenials, client::error_kind(error)) > 0;
  return {is_denial ? Code::Invalid : error.code, fmt::format("the {}: {}", cluster, error.message)};
}

bool is_above_rate(const Error& error) { return client::error_kind(error) == client::ErrorKind::TooManyRequests; }

std::string quoted_key(std::string_view key) {
  constexpr size_t kLongest = 200;  // about two lines of a terminal
  return json_string(key.substr(0, kLongest)) + (key.size() > kLongest ? "..." : "");
}

}  // namespace witan::mirror
