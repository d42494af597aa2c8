#include "foundation/wire/url.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/ascii.h>
#include <boost/url/parse.hpp>
#include <boost/url/url.hpp>

namespace witan::wire {
namespace {

namespace urls = boost::urls;

// RFC 3986 allows these characters in a path and in a query, beside the unreserved characters.
constexpr std::string_view kUrlDelimiters = "!$&'()*+,/:;=?@";

bool begins_with_escape(std::string_view text) {
  return text.size() >= 3 && text[0] == '%' && absl::ascii_isxdigit(text[1]) && absl::ascii_isxdigit(text[2]);
}

// Escapes the bytes of a path and a query that Go accepts and Boost refuses.
std::string strict_target(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (; !text.empty(); text.remove_prefix(1)) {
    if (absl::ascii_isalnum(text[0]) || begins_with_escape(text)) {
      out += text[0];
    } else {
      out += url_encode(text.substr(0, 1), kUrlDelimiters);
    }
  }
  return out;
}

// The path and the query of a call. Brackets and stray percent signs are sent as they were written.
std::string call_target(std::string_view text) {
  return (text.starts_with('/') ? "" : "/") + url_encode(text.substr(0, text.find('#')), "!$%&'()*+,/:;=?@[]");
}

Result<> read_authority(std::string_view text, HttpUrl& url) {
  // Go lets a password contain '@', so the last '@' ends the credentials.
  if (const size_t at = text.rfind('@'); at != text.npos) {
    const std::optional<std::string> credentials = url_decode(text.substr(0, at));
    if (!credentials) return fail(Code::Invalid, "invalid URL escape");
    url.credentials = *credentials + (credentials->contains(':') ? "" : ":");
    text.remove_prefix(at + 1);
  }
  url.authority = text;
  // Boost refuses brackets around a host that is not IPv6, and a name that begins like an IPv4 address, such as
  // "10.0.0.1.example.test". So each such host is parsed without brackets, and after a letter.
  const size_t bracket = text.starts_with('[') ? text.find(']') : text.npos;
  const bool is_ipv6 = bracket != text.npos && text.find(':') < bracket;
  std::string strict(text);
  if (!is_ipv6 && bracket != text.npos) strict.erase(bracket, 1).erase(0, 1);
  if (!is_ipv6) strict.insert(0, "h");
  const auto parsed = urls::parse_authority(strict);
  if (!parsed || text.empty() || text.find_first_of("!$%&'()*+,;=~") != text.npos) {
    return fail(Code::Invalid, "invalid host or port in URL");
  }
  url.host = absl::AsciiStrToLower(parsed->host_address().substr(is_ipv6 ? 0 : 1));
  url.port = url.tls ? 443 : 80;
  const std::string_view port = parsed->port();
  if (!port.empty() && std::from_chars(port.data(), port.data() + port.size(), url.port).ec != std::errc()) {
    return fail(Code::Invalid, "invalid port in URL");
  }
  return {};
}

}  // namespace

bool Target::has(std::string_view name) const {
  return std::ranges::any_of(parameters, [&](const auto& parameter) { return parameter.first == name; });
}

std::string_view Target::get(std::string_view name) const {
  for (const auto& [key, value] : parameters) {
    if (key == name) return value;
  }
  return {};
}

std::vector<std::string> Target::all(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [key, value] : parameters) {
    if (key == name) values.push_back(value);
  }
  return values;
}

std::optional<Target> parse_target(std::string_view text) {
  const size_t mark = std::min(text.find('?'), text.size());
  std::optional<std::string> path = url_decode(text.substr(0, mark));
  if (!path) return std::nullopt;
  Target target{.path = std::move(*path)};
  if (mark == text.size()) return target;
  const std::string query = strict_target(text.substr(mark));
  const auto parsed = urls::parse_relative_ref(query);
  if (!parsed) return std::nullopt;
  const urls::encoding_opts form(/*space_as_plus=*/true);
  for (const auto& parameter : parsed->encoded_params()) {
    if (!parameter.key.empty())
      target.parameters.emplace_back(parameter.key.decode(form), parameter.value.decode(form));
  }
  return target;
}

Result<HttpUrl> parse_http_url(std::string_view text) {
  if (std::ranges::any_of(text, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; })) {
    return fail(Code::Invalid, "invalid control character in URL");
  }
  const std::string start = absl::AsciiStrToLower(std::string(text.substr(0, 8)));
  HttpUrl url{.tls = start == "https://"};
  if (!url.tls && !start.starts_with("http://")) return fail(Code::Invalid, "unsupported protocol scheme");
  text.remove_prefix(text.find('/') + 2);
  const std::string_view authority = text.substr(0, text.find_first_of("/?#"));
  TRY(read_authority(authority, url));
  url.target = call_target(text.substr(authority.size()));
  return url;
}

Result<HttpUrl> resolve_http_url(const HttpUrl& base, std::string_view reference) {
  reference = reference.substr(0, reference.find('#'));
  if (reference.empty()) return base;
  if (reference.starts_with("//")) return parse_http_url((base.tls ? "https:" : "http:") + std::string(reference));
  if (reference.find(':') < reference.find_first_of("/?")) return parse_http_url(reference);
  const std::string_view path = reference.substr(0, reference.find('?'));
  const std::string from = "http://h" + strict_target(base.target.substr(0, base.target.find('?')));
  const std::string to = strict_target(path);
  const auto parsed_from = urls::parse_uri(from);
  const auto parsed_to = urls::parse_relative_ref(to);
  urls::url resolved;
  if (!parsed_from || !parsed_to || !urls::resolve(*parsed_from, *parsed_to, resolved)) {
    return fail(Code::Invalid, "invalid URL in the header Location");
  }
  // Boost keeps the segments ".." that lead above the root.
  std::string_view merged = resolved.encoded_path();
  while (merged.starts_with("/../") || merged == "/..") merged.remove_prefix(3);
  HttpUrl url = base;
  url.target = call_target(std::string(merged).append(reference.substr(path.size())));
  return url;
}

std::string host_of_authority(std::string_view authority) {
  std::string host(authority.starts_with('[') ? authority.substr(1, authority.find(']') - 1)
                                              : authority.substr(0, authority.find(':')));
  for (char& letter : host) letter = absl::ascii_tolower(static_cast<unsigned char>(letter));
  return host;
}

}  // namespace witan::wire
