// URLs (RFC 3986): the target of a request, and the URL of a call. As in Go, a path or a query may also contain spaces,
// brackets and other bytes that the RFC forbids.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"

namespace witan::wire {

// Writes each byte as %xx, except letters, digits, "-_.~" and the characters of `keep`.
std::string url_encode(std::string_view text, std::string_view keep = {});
// Returns nullopt if a '%' is not followed by two hexadecimal digits.
std::optional<std::string> url_decode(std::string_view text);

// All texts are decoded.
struct Target {
  std::string path;
  std::vector<std::pair<std::string, std::string>> parameters;  // in the order of the request

  bool has(std::string_view name) const;
  // The first value of the parameter; empty if there is none.
  std::string_view get(std::string_view name) const;
  std::vector<std::string> all(std::string_view name) const;
};

// Parses "/a/b?x=1&y". Returns nullopt for a bad escape in the path. In the query, a '%' that begins no escape stands
// for itself.
std::optional<Target> parse_target(std::string_view text);

// The host of a header Host or of a socket's address, in lower case: "[::1]:80" has the host "::1".
std::string host_of_authority(std::string_view authority);

struct HttpUrl {
  bool tls = false;
  std::string credentials;  // "user:password", decoded; may be empty
  std::string authority;    // host and port as they were written
  std::string host;         // in lower case, without brackets; empty in "http://:80"
  uint16_t port = 0;
  std::string target;  // path and query; begins with '/', and has only visible ASCII characters
};

// Errors: Invalid.
Result<HttpUrl> parse_http_url(std::string_view text);
// Resolves the value of a Location header (RFC 3986, 5.2). Errors: Invalid.
Result<HttpUrl> resolve_http_url(const HttpUrl& base, std::string_view reference);

}  // namespace witan::wire
