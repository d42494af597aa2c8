// BindingRule: turns the claims of a login into rights.
#pragma once

#include <string>
#include <string_view>
#include "api/consul/acl/endpoints.h"
#include "api/consul/login/method.h"

namespace witan::api::consul {

struct BindingRule {
  std::string description;
  std::string selector;       // a discovery::Filter on `value.NAME` and `list.NAME`; empty: every login
  std::string type;           // service, node, role, policy or templated-policy
  std::string name;           // this field and the next may contain ${value.NAME}
  std::string variable;       // of a templated policy
  std::string_view spelling;  // the key of that variable in the request: the literal "name" or "Name"
};

// Both use the fields of the API, which are also the stored ones.
BindingRule read_binding_rule(const wire::Json& in);
void write_binding_rule(wire::JsonWriter& out, const BindingRule& rule);

// Error: Invalid.
Result<> check_binding_rule(const AclCall& call, const BindingRule& rule, const AuthMethod& method);

// Returns a token with only the roles and links that the rules of the method give to the claims. Errors: Refused, if
// there are none; Invalid, for a claim of the wrong type or a claim that makes an invalid name.
Result<auth::Token> bind_claims(const AclCall& call, const AuthMethod& method, std::string_view claims);

}  // namespace witan::api::consul
