#include "api/consul/acl/audit_target.h"

#include <initializer_list>
#include <string_view>

#include "api/consul/link/protocol.h"
#include "core/serving/access/access_control.h"

namespace witan::api::consul {
namespace {

// Appends the fields of an object that name a record. The list is the same for all records, so that a new route has a
// target without a change here. No field of the list holds a secret.
void add_record_names(std::string& names, const wire::Json& record) {
  if (!record.is_object()) return;
  for (const std::string_view field : {"Kind", "Key", "Node", "Service", "ServiceID", "Check", "CheckID", "Name",
                                       "SourceName", "DestinationName", "AuthMethod"}) {
    const wire::Json value = record[field];
    if (value.is_text()) add_target(names, value.text());
    if (value.is_object()) add_record_names(names, value);
  }
}

std::string names_in_body(const Route& route, std::string_view body) {
  const wire::JsonDocument document(body);
  const wire::Json in = document.root();
  std::string names;
  if (route.path == "/v1/txn") {
    for (const wire::Json operation : in.items())
      add_record_names(names, operation["KV"] ? operation["KV"] : operation);
  } else if (route.path == kPublishPath) {
    for (const auto& [key, value] : in["put"].fields()) add_target(names, key);
    for (const std::string& key : in["drop"].texts()) add_target(names, key);
  } else {
    add_record_names(names, in);
    // The ID of other records may be a secret of an old client, or the only protection of a query.
    if (route.path.starts_with("/v1/agent/")) add_target(names, in["ID"].text());
  }
  return names;
}

}  // namespace

std::string names_in_request(const Route& route, const Request& request) {
  // The bodies of these requests are values.
  if (route.path == "/v1/kv/" || route.path == "/v1/event/fire/" || route.path == "/v1/snapshot") return "";
  std::string names;
  if (route.internal) add_target(names, request.caller.agent);
  for (const std::string_view parameter : {"source", "destination", "name", "service", "id", "address"}) {
    add_target(names, request.target.get(parameter));
  }
  if (!request.body.empty()) add_target(names, names_in_body(route, request.body));
  return names;
}

std::string id_in_reply(const Route& route, const Reply& reply) {
  const bool is_session = route.path == "/v1/session/create";
  if (reply.status != 200 || !(is_session || route.path.starts_with("/v1/acl/"))) return "";
  return wire::JsonDocument(reply.head).root()[is_session ? "ID" : "AccessorID"].text();
}

}  // namespace witan::api::consul
