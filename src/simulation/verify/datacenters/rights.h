// check_rights(): checks the copies of rights in members, agents and proxies. The rules:
//
//   inherited  in each committed state, a token has only its own rights and those of the roles with the ids that it was
//              given. A later role with the same name adds nothing
//   foreign    a global token has a right in the secondary, and a proxy admits a source, only if a state of the primary
//              has allowed that
//   lost       a token keeps the rights of its roles in each committed state, also after a rename. A final refusal
//              follows from the newest state of the datacenter, or for a blocking query from the state of any member
//   revoked    a member grants a read only by a state that the member has meanwhile, and a consistent read only by the
//              newest state of its datacenter
//   kept       after an agent has passed on a final refusal, the agent grants the read only if a member has had the
//              right since. The refusal of an unknown token counts for all reads with that token
//   expired    an agent grants no read with an expired token, not even during an outage
//   admitted   a proxy carries bytes only by the last intentions that it has received, and none after a final refusal
//   settled    after the faults, each component answers by the newest state of the primary. A secondary whose
//              replication token was revoked refuses all global tokens. If a restore has taken that token back, the
//              secondary serves exactly the global tokens that the primary has
#pragma once

#include <optional>
#include <vector>

#include "simulation/verify/datacenters/history.h"
#include "simulation/verify/violation.h"

namespace witan::verify::datacenters {

// An agent that crashes within this time after a refusal may start with its former answers.
inline constexpr Duration kTimeToSave = seconds(1);

// Checks all rules except `settled`.
std::vector<Violation> check_rights(const History& history);

// Check the rule `settled` for an answer that has just returned. Both datacenters must have a committed state.
std::optional<Violation> check_settled(const History& history, const Read& read);
std::optional<Violation> check_settled(const History& history, const Ping& ping);

}  // namespace witan::verify::datacenters
