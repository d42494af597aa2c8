// Consul's built-in templated policies.
#pragma once

#include <string>
#include <string_view>
#include "api/consul/acl/endpoints.h"

namespace witan::api::consul {

// `variable` is empty for a template without one. Error: Invalid.
Result<auth::TemplateLink> link_template(const AclCall& call, std::string_view name, std::string variable,
                                         wire::Texts datacenters);

}  // namespace witan::api::consul
