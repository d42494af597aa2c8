// Target: the path and the query of an HTTP request (RFC 3986).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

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

// Parses "/a/b?x=1&y". Returns nullopt for a bad escape.
std::optional<Target> parse_target(std::string_view text);

}  // namespace witan::wire
