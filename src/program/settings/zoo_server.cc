#include "program/settings/zoo_server.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/result.h"

namespace witan::config {
namespace {

// Puts the name of a part before the error of its value.
template <class T>
Parsed<T> parsed_part(std::string_view name, Parsed<T> part) {
  if (!part) return std::unexpected(std::string(name) + ": " + part.error());
  return part;
}

// Removes "host:" or "[address]:" from the beginning of `rest`, and returns the host.
Parsed<std::string> take_host(std::string_view& rest) {
  const bool bracketed = rest.starts_with('[');
  const size_t end = bracketed ? rest.find(']') : rest.find(':');
  if (end == std::string_view::npos || end == 0) return std::unexpected(std::string("expected a host and a port"));
  std::string host(bracketed ? rest.substr(1, end - 1) : rest.substr(0, end));
  rest.remove_prefix(bracketed ? end + 1 : end);
  if (host.empty() || !rest.starts_with(':')) return std::unexpected(std::string("expected a host and a port"));
  rest.remove_prefix(1);
  return host;
}

// Removes the text up to the next colon, and the colon, from `rest`, and returns the text.
std::string_view take_field(std::string_view& rest) {
  const size_t colon = std::min(rest.find(':'), rest.size());
  const std::string_view field = rest.substr(0, colon);
  rest.remove_prefix(std::min(colon + 1, rest.size()));
  return field;
}

// "[HOST:]PORT"
Parsed<env::Address> parse_client_address(std::string_view text) {
  std::string host = "0.0.0.0";
  if (text.find(':') != std::string_view::npos) host = TRY(take_host(text));
  const uint16_t port = TRY(parsed_part("the client's port", parse_port(text)));
  return env::Address{.host = std::move(host), .port = port};
}

}  // namespace

std::string ZooServer::line() const { return fmt::format("server.{}={}", number, text); }

Parsed<ZooServer> parse_zoo_server(uint32_t number, std::string_view text) {
  const size_t semicolon = text.find(';');
  const std::string_view addresses = text.substr(0, semicolon);
  std::string_view rest = addresses.substr(0, addresses.find('|'));

  ZooServer server{.number = number, .text = std::string(text)};
  server.quorum.host = TRY(take_host(rest));
  server.quorum.port = TRY(parsed_part("the first port", parse_port(take_field(rest))));
  server.election_port = TRY(parsed_part("the second port", parse_port(take_field(rest))));
  const std::string_view role = take_field(rest);
  if (!rest.empty() || (!role.empty() && role != "participant" && role != "observer")) {
    return std::unexpected(std::string("after the ports only :participant or :observer can stand, and ;client port"));
  }
  server.observer = role == "observer";
  if (semicolon != std::string_view::npos) server.client = TRY(parse_client_address(text.substr(semicolon + 1)));
  return server;
}

}  // namespace witan::config
