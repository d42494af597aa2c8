// Executes a prepared query: selects instances here, and asks other datacenters in turn while there are none.
#pragma once

#include "api/consul/routes.h"

namespace witan::api::consul {

// /v1/query/<name>/execute
WaitPtr execute_query(std::string_view name, const Request& request, Context& context, Respond respond);
// Responds with the dns::Part of the query in the parameter `query`.
WaitPtr execute_for_dns(const Request& request, Context& context, Respond respond);
// The endpoint that evaluates a selection for another datacenter.
Result<Reply> select_for_datacenter(const Request& request, const View& view);

}  // namespace witan::api::consul
