// The part of the catalog that a client agent needs for one DNS lookup.
#pragma once

#include "api/consul/reply.h"

namespace witan::api::consul {

// The parameter `service`, `node` or `address` selects the part. The answer is {"version": V, "records": [[key, value],
// ...]}, with only the fields that DNS shows. Status 204: the part is as it was at the version in the parameter
// `since`.
Result<Reply> extract(const Request& request, const View& view);

// Identifies the state of the view, also among several clusters.
std::string version_of(const View& view);
// False if the topic is certainly unchanged since `version`, which may be any text.
bool changed_since(const View& view, const std::string& topic, std::string_view version);

}  // namespace witan::api::consul
