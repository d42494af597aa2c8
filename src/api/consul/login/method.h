// AuthMethod: an auth method of the type jwt.
#pragma once

#include <string>
#include <string_view>
#include "api/consul/login/jwt.h"

namespace witan::api::consul {

// The place from which the keys of a method are fetched.
struct KeyServer {
  std::string url;                  // empty: the method has its keys
  bool is_issuer = false;           // `url` is an issuer of OpenID Connect, which names the URL of its keys
  std::string authorities;          // in PEM; empty: those of the system
  bool chooses_algorithms = false;  // only the algorithms that the issuer announces count, or else RS256

  friend bool operator==(const KeyServer&, const KeyServer&) = default;
};

struct AuthMethod {
  std::string name;
  std::string display_name;
  std::string description;
  Duration token_ttl{};  // 0: a token lasts until its logout
  std::string locality;  // "global", or else its tokens are local
  std::string config;    // the JSON object from which the fields below were read

  wire::Texts public_keys;
  KeyServer key_server;
  wire::Texts algorithms;
  ClaimRules rules;
  wire::TextMap value_mappings;  // from a claim to its name in binding rules
  wire::TextMap list_mappings;
};

// Reads the form of the API, which is also the stored one. Does not check the name and the keys. Error: Invalid.
Result<AuthMethod> parse_auth_method(std::string_view json);
// Writes the fields without the braces. Omits an empty `config`.
void write_auth_method(wire::JsonWriter& out, const AuthMethod& method);

}  // namespace witan::api::consul
