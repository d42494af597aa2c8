// The one reader of the definitions of nodes, services and checks, in requests and in files.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "foundation/wire/json.h"
#include "services/registry/records.h"

namespace witan::discovery {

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
  std::string_view unsupported;  // a field of the mesh whose value Witan does not support
};
ServiceDefinition read_service(wire::Json in, std::string_view name);
// Errors: Invalid, with Consul's text.
Result<> validate(const ServiceDefinition& definition);

// A check in a request.
struct CheckDefinition {
  registry::Check check;
  registry::Texts command;  // of a script
  bool valid_status = true;
  std::string alias;             // the value of AliasService
  std::string_view unsupported;  // the field of a kind of check that Witan does not run
};
CheckDefinition read_agent_check(wire::Json in);
CheckDefinition read_catalog_check(wire::Json in);
// For checks of the agent. Errors: Invalid, with Consul's text.
Result<> validate(const CheckDefinition& definition);

// `meta` is the field with the metadata: "NodeMeta" or "Meta".
registry::Node read_node(wire::Json in, std::string_view meta);

// For the metadata that a configuration gives its node. Errors: Invalid, with Consul's text.
Result<> validate_node_meta(const registry::TextMap& meta);

// Error: OutOfRange, above registry::kMaxKey.
Result<> check_key_size(std::string_view key);

// The content of /v1/agent/service/register, or of /v1/agent/check/register.
struct Registration {
  std::optional<registry::Service> service;
  std::vector<CheckDefinition> checks;       // also those of the sidecar
  std::optional<registry::Service> sidecar;  // register_on() replaces the port 0, and the empty target of its check
};
// Errors: Invalid, with Consul's text.
Result<Registration> parse_service_registration(std::string_view json);
Result<Registration> parse_check_registration(std::string_view json);
}  // namespace witan::discovery
