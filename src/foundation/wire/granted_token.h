// The marks of a token of `witan grant` in Consul's API, for the command and for the server.
#pragma once

#include <string>
#include <string_view>

#include "foundation/wire/json.h"

namespace witan::wire {

// The description of the token is this text and the name of the grant.
inline constexpr std::string_view kGrantDescription = "witan grant ";
// A templated policy whose variable is the text of its rules. A local token of a secondary datacenter gets its rules
// this way, because only the primary datacenter stores policies.
inline constexpr std::string_view kOwnRulesTemplate = "witan/rules";
// The rule `session "grant:ROLE"` gives the right on the sessions of one grant (services/discovery/session_owner.h).
inline constexpr std::string_view kSessionOwnerPrefix = "grant:";

// Returns the name of the grant to which a token of Consul's API belongs; empty if there is none. The members' field
// GrantedTo comes first, because an operator can edit the description. Only the description marks the token of a grant
// that was interrupted, or that was made in another datacenter or below feature level 12.
inline std::string grant_of_token(const Json& token) {
  if (std::string user = token["GrantedTo"].text(); !user.empty()) return user;
  const std::string description = token["Description"].text();
  return description.starts_with(kGrantDescription) ? description.substr(kGrantDescription.size()) : "";
}

}  // namespace witan::wire
