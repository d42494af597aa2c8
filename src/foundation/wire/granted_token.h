// The marks of a token of `witan grant` in Consul's API, for the command and for the server.
#pragma once

#include <string_view>

namespace witan::wire {

// The description of the token is this text and the name of the grant.
inline constexpr std::string_view kGrantDescription = "witan grant ";
// A templated policy whose variable is the text of its rules. A local token of a secondary datacenter gets its rules
// this way, because only the primary datacenter stores policies.
inline constexpr std::string_view kOwnRulesTemplate = "witan/rules";

}  // namespace witan::wire
