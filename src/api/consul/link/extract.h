// The part of a catalog that a client agent, or a member of another datacenter, needs for one DNS lookup.
#pragma once

#include <vector>

#include "api/consul/routes.h"

namespace witan::api::consul {

// The parameters of dns::part_name() select the part. The answer is the text of a dns::Part, with only the fields that
// DNS shows. Status 204: the part is as it was at the version in the parameter `since`.
WaitPtr fetch_part(const Request& request, Context& context, Respond respond);
// Every agent fetches the instances of a service after a change. If `request` is such a fetch, this function rewrites
// the request for Queries, which shares the answer, and returns the route for Queries. Otherwise returns null.
const Route* convert_to_shared_fetch(Request& request, const View& view);

enum class RecordIds : uint8_t {
  Numbered,  // an instance of another registry may have the same node and id as another instance
  Real,      // a guard must recognize an instance in the next part
};
// The records of a part with these instances: "[...]".
Reply records_reply(std::vector<registry::Instance> instances, RecordIds ids = RecordIds::Numbered);

// Identifies the state of the view, also among several clusters.
std::string version_of(const View& view);
// False if the topics are certainly unchanged since `version`, which may be any text.
bool changed_since(const View& view, const store::KeyRange& topics, std::string_view version);

// For the lookups of another datacenter, where a denial must not look like a service without instances. `service` may
// be empty. Error: Refused, if the rights would hide every instance.
Result<> check_sight(const Clearance& clearance, const View& view, std::string_view service);

}  // namespace witan::api::consul
