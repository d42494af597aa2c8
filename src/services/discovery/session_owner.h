// The owners of Consul's sessions. Consul's rule `session` names a node, and so covers the sessions of all applications
// on that node. `witan grant --sessions` writes the rule `session "grant:ROLE"` instead. A session records that name as
// its *owner*, and the rule then covers only the sessions of this owner, on any node.
//
// The owner comes from the rights and not from the credential. So it is the same for the grant's token, password and
// certificate, after a renewal, and in every datacenter.
#pragma once

#include <string>

#include "core/auth/rights.h"
#include "services/discovery/rows.h"

namespace witan::discovery {

// The owner of the sessions that a caller creates; empty if the caller has no such rule.
std::string session_owner_of(const auth::Rights& rights);
// The name on which a caller needs `session:write` to renew or destroy the session: its owner or its node.
const std::string& controlling_name(const Session& session, const auth::Rights& rights);

}  // namespace witan::discovery
