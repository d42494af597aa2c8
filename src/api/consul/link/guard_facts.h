// The facts that the guard of a client agent needs beside a list of instances (docs/internals/formats/agent.md). They
// come from the same view as the list, because a second request could explain a later state.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "api/consul/routes.h"

namespace witan::api::consul {

// The parameter that asks for the facts, and the field that has them.
inline constexpr std::string_view kGuardFacts = "witan-guard";
// GuardFacts::rights is in a header, so that different callers can share the body. A member of 0.6.0 does that only
// for this value of the parameter.
inline constexpr std::string_view kRightsInHeader = "header";
inline constexpr std::string_view kRightsHeader = "X-Witan-Rights";
// In place of a digest: the caller may read the service on every node.
inline constexpr std::string_view kSeesAll = "all";

// The names are those of registry::instance_name(). An instance in neither set has vanished or is silent.
struct GuardFacts {
  // Returns none if the object lacks the field, because its member knows no guards. `rights_header` is the value of
  // kRightsHeader in the same answer.
  static std::optional<GuardFacts> read(const wire::Json& object, std::string_view rights_header);

  std::set<std::string> usable;     // also those that the request has filtered out
  std::set<std::string> withdrawn;  // deregistered, in maintenance, or failed
  std::string rights;               // a digest of all rights
  // A digest of only the rights that filter this list, or kSeesAll.
  std::string sight{};
};

// Returns GuardFacts::sight.
std::string sight_of(const auth::Rights& rights, std::string_view service);
// Returns the field as a part of an object: "witan-guard":{...}.
std::string guard_facts_field(const View& view, std::string_view service, const Request& request);
// If the request asks for the facts, adds an object with that field as the last row of a service's list.
Result<Reply> with_guard_facts(const Request& request, const View& view, Result<Reply> list);

}  // namespace witan::api::consul
