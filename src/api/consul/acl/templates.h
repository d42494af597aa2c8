// Consul's built-in templated policies.
#pragma once

#include <string>
#include <string_view>
#include "api/consul/acl/endpoints.h"

namespace witan::api::consul {

// `variable` is empty for a template without one. Error: Invalid.
Result<auth::TemplateLink> link_template(const AclCall& call, std::string_view name, std::string variable,
                                         wire::Texts datacenters);

// Reads an item of TemplatedPolicies in a token or role. Unlike link_template(), also accepts wire::kOwnRulesTemplate,
// which a binding rule must not use, because a claim would then supply the rules. Error: Invalid.
Result<auth::TemplateLink> read_template_link(const AclCall& call, const wire::Json& in);

// The only variable of a template is "name" or "Name". Clients compare their requests with the answers, so an answer
// has the spelling of the request.
std::string_view spelling_in(const wire::Json& variables);
void keep_spelling(auth::TemplateLink& link, std::string_view spelling);
std::string_view spelling_of(const auth::TemplateLink& link);

}  // namespace witan::api::consul
