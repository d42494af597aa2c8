// Converts between the records of the registry and the JSON of Consul's API.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "registry/catalog.h"
#include "wire/json.h"

namespace witan::api::consul {

// ---- Answers. `dc` is the name of the datacenter.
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

// ---- Requests
// The readers accept all fields that Consul accepts. They leave `node` empty, except where the format has
// it, and put a ModifyIndex into `source.modified`.

// The body of a request, in which unknown fields are errors.
class RequestBody {
 public:
  explicit RequestBody(std::string_view text) : document_(text, wire::JsonDocument::UnknownFields::Refuse) {}
  wire::Json root() const { return document_.root(); }
  // Call it after all fields were read. Error: Invalid.
  Result<> check(std::string_view prefix = "Request decode failed: ") const;

 private:
  wire::JsonDocument document_;
};

// A service in a request. `name` is the field with its name: "Name" for the agent, "Service" for the catalog.
struct ServiceDefinition {
  registry::Service service;
  bool needs_mesh = false;
};
ServiceDefinition read_service(wire::Json in, std::string_view name);
// Errors: Invalid, with Consul's text.
Result<> validate(const ServiceDefinition& definition);

// A check in a request.
struct CheckDefinition {
  registry::Check check;
  registry::Texts command;  // of a script
  bool valid_status = true;
  std::string_view unsupported;  // the field of a kind of check that Witan does not run
};
CheckDefinition read_agent_check(wire::Json in);
CheckDefinition read_catalog_check(wire::Json in);
// For checks of the agent. Errors: Invalid, with Consul's text.
Result<> validate(const CheckDefinition& definition);

// `meta` is the field with the metadata: "NodeMeta" or "Meta".
registry::Node read_node(wire::Json in, std::string_view meta);

}  // namespace witan::api::consul
