// The guards of all routes. A guard lists the rights that a request needs. Endpoints filter their lists themselves.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "api/consul/routes.h"

namespace witan::api::consul {

// The secret of the anonymous token.
inline constexpr std::string_view kAnonymousSecret = "anonymous";

using Needs = std::vector<auth::Need>;

// The input and the output of a guard. A guard adds no need for a request that its endpoint will reject; a write
// without a need is never committed.
struct Demand {
  void add(auth::Resource resource, auth::Verb verb, std::string_view name = {});
  // A right by the name of a node. The catalog ignores the case of that name, but rules do not. So the stored spelling
  // counts, too, or "DB1" would get around a rule for "db1".
  void use_node(auth::Resource resource, auth::Verb verb, std::string_view node);
  // The rights to create, replace or delete a record. A record that has the same id counts, too.
  void write_service(std::string_view node, const registry::Service& service);
  void write_check(std::string_view node, const registry::Check& check, const registry::Service* new_service = nullptr);
  // The right on the intentions of a destination. To read those of "*", the right on any service is sufficient.
  void use_intentions(auth::Verb verb, std::string_view destination);

  const Request& request;
  const View& view;
  const Clearance& clearance;  // is limited
  Needs needs;
};

using RouteGuard = void (*)(Demand&);

// Marks a route that ignores the credentials.
void for_everybody(Demand& demand);

// Adds the needs of all operations of /v1/txn, as they are before the first operation. Only for a trial.
void demand_for_txn(Demand& demand);

struct GuardRow {
  std::string_view method;
  std::string_view path;
  RouteGuard guard;
};
std::span<const GuardRow> guard_rows();
// Null for a route without a row, which is denied.
RouteGuard guard_of(const Route& route);

}  // namespace witan::api::consul
