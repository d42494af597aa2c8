// Converts the records of the registry to the JSON of Consul's API.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "api/consul/names.h"
#include "foundation/wire/json.h"
#include "services/registry/catalog.h"

namespace witan::api::consul {

// True for the critical check that puts a node or an instance into maintenance.
bool is_maintenance(const registry::Check& check);

// `dc` is the name of the datacenter.
std::string node_json(const registry::Node& node, std::string_view dc);
std::string service_json(const registry::Service& service);
// The form of /v1/agent/services. An empty `hash` is omitted.
std::string agent_service_json(const registry::Service& service, std::string_view dc, std::string_view hash = {});
// `service` is the instance that the check belongs to, or null.
std::string check_json(const registry::Check& check, const registry::Service* service);
// The forms of /v1/catalog/service and /v1/health/service.
std::string flat_instance_json(const registry::Node& node, const registry::Service& service, std::string_view dc);
// The error of both is Exhausted: the checks, each of which repeats the tags of the service, exceed `max_bytes`.
Result<std::string> checks_json(std::span<const registry::CheckPtr> checks, const registry::Service& service,
                                size_t max_bytes);
Result<std::string> instance_json(const registry::Instance& instance, std::string_view dc, size_t max_bytes);

// `root` is the length of the root in the key.
std::string entry_json(const Entry& entry, size_t root);

}  // namespace witan::api::consul
