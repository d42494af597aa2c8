// Intention: allows or denies the connections from one service to another. Names are compared with their case, as the
// names in certificates and in rights are.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/rights.h"
#include "foundation/base/time.h"
#include "foundation/wire/json.h"

namespace witan::mesh {

inline constexpr std::string_view kAnyService = "*";

struct Intention {
  std::string source;  // a name or kAnyService, like `destination`
  std::string destination;
  bool allows = false;
  std::string id;  // a UUID
  std::string description;
  wire::TextMap meta;
  WallTime created_at;
  WallTime updated_at;
  int64_t created = 0;  // the revisions of the config entry
  int64_t modified = 0;

  // Consul's number; the highest one decides. An exact destination counts more than an exact source.
  int precedence() const { return (destination == kAnyService ? 5 : 8) + (source == kAnyService ? 0 : 1); }
  std::string_view action() const { return allows ? "allow" : "deny"; }
  std::string text() const;  // "web => db (allow)"
};

inline bool covers(std::string_view pattern, std::string_view name) {
  return pattern == name || pattern == kAnyService;
}

// For kAnyService, the right on the intentions of any service is sufficient.
bool may_read_intentions(const auth::Rights& rights, std::string_view service);
// As in Consul, the right on the source or on the destination is sufficient.
bool may_read(const auth::Rights& rights, const Intention& intention);

// Sorts by falling precedence, and then by the names.
void sort_by_precedence(std::vector<Intention>& intentions);

// The intention that decides about a connection; null if the default decides.
const Intention* deciding(std::span<const Intention> intentions, std::string_view source, std::string_view destination);

// Removes Consul's default namespace and partition from "default/web". Error: Invalid.
Result<std::string> parse_intention_name(std::string_view text);
// Reads the fields Action, Description and Permissions into `intention`, and refuses other namespaces, partitions and
// peers in the fields that begin with `prefix`. Error: Invalid.
Result<> read_decision(wire::Json in, std::string_view prefix, Intention& intention);
// Reads the form of /v1/connect/intentions. The names in `defaults` replace missing names. Error: Invalid.
Result<Intention> read_intention(wire::Json in, Intention defaults = {});
std::string intention_json(const Intention& intention);

// Error: Invalid, above Consul's limits.
Result<> check_meta(const wire::TextMap& meta);

}  // namespace witan::mesh
