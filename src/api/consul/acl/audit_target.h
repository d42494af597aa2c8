// The target of a request in the audit log: its keys, names or ids, and never a value or a secret.
#pragma once

#include <string>

#include "api/consul/routes.h"

namespace witan::api::consul {

// Returns the names that the request has outside its path: in its parameters or its body.
std::string names_in_request(const Route& route, const Request& request);
// Returns the id of the token or session that the reply has created; empty for other replies.
std::string id_in_reply(const Route& route, const Reply& reply);

}  // namespace witan::api::consul
