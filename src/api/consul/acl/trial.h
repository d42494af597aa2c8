// The rights that a trial of access control tries for a request. Guards name the rights whose lack refuses a request.
// A trial also names the rights whose lack would silently empty an answer.
#pragma once

#include <string>

#include "api/consul/acl/guards.h"
#include "services/dns/resolver.h"

namespace witan::api::consul {

// Requires a limited clearance, and a route whose guard is not for_everybody().
Needs needs_to_try(const Route& route, const Request& request, const Clearance& clearance, const View& view);
// The same for one step of a DNS lookup.
Needs needs_to_try(const dns::DnsNeed& lookup, const Clearance& clearance, const View& view);
// The rights with which an agent could publish its present services again, as the agent must after it has left.
Needs needs_to_publish(std::string_view agent, const View& view);

// The body of kTrialPath, with which an agent passes on the needs of a request that the agent answers itself.
std::string encode_needs(const Needs& needs);

}  // namespace witan::api::consul
