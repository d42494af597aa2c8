#include "program/cli/import/consul_kinds.h"

#include <fmt/format.h>
#include <set>
#include <utility>
#include "core/auth/tables.h"
#include "foundation/http/consul_error.h"
#include "foundation/wire/json_object.h"
#include "program/cli/import/consul_copy.h"

namespace witan::cli {

namespace {

// The fields of an object, each as JSON.
using RecordFields = std::map<std::string, std::string>;

RecordFields picked(const wire::Json& record, std::string_view names) {
  RecordFields fields;
  for (const std::string_view name : config::words_in(names)) {
    if (record[name]) fields[std::string(name)] = record[name].encoded();
  }
  return fields;
}

std::string object_of(const RecordFields& fields) {
  wire::JsonObject out;
  for (const auto& [name, json] : fields) out.raw(name, json);
  return out.text();
}

using RecordVisitor = Function<Result<>(const wire::Json&)>;

Result<> for_each_listed(const ConsulClient& client, const std::string& path, RecordVisitor visit) {
  const wire::JsonDocument list(TRY(get_from(client, ConsulUrl(path))));
  for (const wire::Json item : list.root().items()) TRY(visit(item));
  return list.check();
}

// ---- Records with a path of their own

struct RecordPaths {
  std::string list;
  std::string item;  // followed by the id
  std::string_view noun;
  std::string_view id_field;
  std::string_view fields;
};

ConsulRecord record_at(const RecordPaths& paths, const wire::Json& record) {
  const std::string id = record[paths.id_field].text();
  const std::string name = record["Name"].text(record["Description"].text());
  return {fmt::format("{} {}{}", paths.noun, id, name.empty() || name == id ? "" : " (" + name + ')'),
          {"PUT", ConsulUrl(paths.item + id).with("import"), object_of(picked(record, paths.fields))},
          {"DELETE", ConsulUrl(paths.item + id)},
          id};
}

// The lists of the ACL system omit rules, secrets and configurations.
Result<> for_each_whole(const ConsulClient& client, const RecordPaths& paths, RecordVisitor visit) {
  return for_each_listed(client, paths.list, [&](const wire::Json& listed) -> Result<> {
    if (listed[paths.id_field].is_blank()) return visit(listed);  // a legacy token gets its accessor later
    const Result<std::string> whole = get_from(client, ConsulUrl(paths.item + listed[paths.id_field].text()));
    if (whole) return visit(wire::JsonDocument(*whole).root());
    const bool has_ended = whole.error().code == Code::NotFound ||
                           http::consul_error_kind(whole.error()) == http::ConsulErrorKind::AclNotFound;
    return has_ended ? Result<>() : whole.error();
  });
}

Result<ConsulRecords> read_acl_records(const ConsulClient& client, const RecordPaths& paths) {
  ConsulRecords records;
  const auto add = [&](const wire::Json& record) -> Result<> {
    const std::string id = record[paths.id_field].text();
    if (id != auth::kManagementPolicy && id != auth::kReadOnlyPolicy)
      records.by_id.emplace(id, record_at(paths, record));
    return {};
  };
  TRY(for_each_whole(client, paths, add));
  return records;
}

Result<ConsulRecords> read_policies(const ConsulClient& client) {
  return read_acl_records(client,
                          {"acl/policies", "acl/policy/", "policy", "ID", "Name Description Rules Datacenters"});
}

// Two names have a meaning in Witan: the role anonymous would give its rights to everybody. Tokens link a role by id.
Result<ConsulRecords> read_roles(const ConsulClient& client) {
  const RecordPaths paths{"acl/roles", "acl/role/", "role", "ID",
                          "Name Description Policies ServiceIdentities NodeIdentities TemplatedPolicies"};
  ConsulRecords records = TRY(read_acl_records(client, paths));
  for (auto& [id, record] : records.by_id) {
    const wire::JsonDocument role(record.write.body);
    const std::string name = role.root()["Name"].text();
    if (name != auth::kAnonymousRole && name != auth::kRoot) continue;
    RecordFields fields = picked(role.root(), paths.fields);
    fields["Name"] = json_string("consul-" + name);
    record.write.body = object_of(fields);
    records.omitted.push_back(fmt::format("the name of the role {0}: it is reserved, so the role is consul-{0}", name));
  }
  return records;
}

Result<ConsulRecords> read_methods(const ConsulClient& client) {
  return read_acl_records(client, {"acl/auth-methods", "acl/auth-method/", "auth method", "Name",
                                   "Type DisplayName Description MaxTokenTTL TokenLocality NamespaceRules Config"});
}

Result<ConsulRecords> read_bindings(const ConsulClient& client) {
  return read_acl_records(client, {"acl/binding-rules", "acl/binding-rule/", "binding rule", "ID",
                                   "AuthMethod Description Selector BindType BindName BindVars"});
}

// The secret is the id, because both sides create their first token from the same file, but with different accessors.
Result<ConsulRecords> read_tokens(const ConsulClient& client) {
  const RecordPaths paths{"acl/tokens", "acl/token/", "token", "AccessorID",
                          "SecretID Description Policies Roles ServiceIdentities NodeIdentities TemplatedPolicies "
                          "Local AuthMethod CreateTime ExpirationTime"};
  ConsulRecords records;
  const auto add = [&](const wire::Json& token) -> Result<> {
    ConsulRecord record = record_at(paths, token);
    if (token["Rules"].is_blank() && !token["AccessorID"].is_blank()) {
      records.by_id.emplace(token["SecretID"].text(), std::move(record));
    } else {
      records.omitted.push_back(record.label + ": it is a legacy token; give it a policy in Consul");
    }
    return {};
  };
  TRY(for_each_whole(client, paths, add));
  return records;
}

Result<ConsulRecords> read_queries(const ConsulClient& client) {
  const RecordPaths paths{"query", "query/", "query", "ID", "Name Session Token Template Service DNS"};
  ConsulRecords records;
  const auto add = [&](const wire::Json& query) -> Result<> {
    ConsulRecord record = record_at(paths, query);
    record.is_opaque = !query["Token"].is_blank();
    records.by_id.emplace(query["ID"].text(), std::move(record));
    return {};
  };
  TRY(for_each_listed(client, paths.list, add));
  return records;
}

// ---- The mesh

// Consul refuses the routes of a mesh that is off, and the kinds of later releases.
Result<> unless_absent(Result<> read) {
  if (read || http::consul_status(read.error()) == 400) return {};
  switch (http::consul_error_kind(read.error())) {
    case http::ConsulErrorKind::MeshDisabled:
    case http::ConsulErrorKind::UnknownEntryKind: return {};
    default: return read;
  }
}

// An intention with permissions for HTTP denies, because a more general intention might otherwise allow everything.
Result<ConsulRecords> read_intentions(const ConsulClient& client) {
  ConsulRecords records;
  const auto add = [&](const wire::Json& one) -> Result<> {
    const std::string source = one["SourceName"].text();
    const std::string destination = one["DestinationName"].text();
    const std::string label = fmt::format("intention {} => {}", source, destination);
    if (!one["SourcePeer"].is_blank() || !one["SourceSamenessGroup"].is_blank()) {
      records.omitted.push_back(label + ": Witan has no peering");
      return {};
    }
    RecordFields fields = picked(one, "Action Description Meta");
    if (!one["Permissions"].is_blank() || !one["JWT"].is_blank()) {
      fields["Action"] = R"("deny")";
      records.omitted.push_back(label + ": Witan has no permissions for HTTP, so it denies");
    }
    const ConsulUrl url = ConsulUrl("connect/intentions/exact").with("source", source).with("destination", destination);
    records.by_id.emplace(url.text(), ConsulRecord{label, {"PUT", url, object_of(fields)}, {"DELETE", url}});
    return {};
  };
  TRY(unless_absent(for_each_listed(client, "connect/intentions", add)));
  return records;
}

// Witan refuses the kinds and the fields that it lacks, which so appear in the report.
Result<ConsulRecords> read_config_entries(const ConsulClient& client) {
  constexpr std::string_view kKinds =
      "proxy-defaults service-defaults service-resolver service-router service-splitter ingress-gateway "
      "terminating-gateway api-gateway http-route tcp-route inline-certificate file-system-certificate mesh "
      "exported-services jwt-provider";
  ConsulRecords records;
  const auto add = [&](const wire::Json& entry) -> Result<> {
    RecordFields fields;
    for (const auto& [name, value] : entry.fields()) {
      if (!value.is_blank() && !name.ends_with("Index") && name != "Hash") fields[std::string(name)] = value.encoded();
    }
    const std::string id = entry["Kind"].text() + '/' + entry["Name"].text();
    records.by_id.emplace(id, ConsulRecord{"config entry " + id,
                                           {"PUT", ConsulUrl("config"), object_of(fields)},
                                           {"DELETE", ConsulUrl("config/" + id)}});
    return {};
  };
  for (const std::string_view kind : config::words_in(kKinds))
    TRY(unless_absent(for_each_listed(client, fmt::format("config/{}", kind), add)));
  return records;
}

// ---- External services, whose nodes have no agent

Result<> for_each_external_node(const ConsulClient& client, RecordVisitor visit) {
  std::set<std::string> agents;
  const auto add_agent = [&](const wire::Json& check) -> Result<> {
    if (check["CheckID"].text() == "serfHealth") agents.insert(check["Node"].text());
    return {};
  };
  TRY(for_each_listed(client, "health/state/any", add_agent));
  return for_each_listed(client, "catalog/nodes", [&](const wire::Json& node) {
    return agents.contains(node["Node"].text()) ? Result<>() : visit(node);
  });
}

// `part` is "Service" or "Check"; empty for the node itself.
void add_registration(ConsulRecords& records, const wire::Json& node, const std::string& part, const std::string& id,
                      const RecordFields& fields) {
  RecordFields registration = part.empty() ? fields : picked(node, "Node Address");
  RecordFields removal = picked(node, "Node");
  if (!part.empty()) {
    registration["SkipNodeUpdate"] = "true";
    registration[part] = object_of(fields);
    removal[part + "ID"] = json_string(id);
  }
  const std::string label =
      fmt::format("{}node {}", part.empty() ? "" : fmt::format("{} {} of the ", part, id), node["Node"].text());
  records.by_id.emplace(object_of(removal),
                        ConsulRecord{label,
                                     {"PUT", ConsulUrl("catalog/register"), object_of(registration)},
                                     {"PUT", ConsulUrl("catalog/deregister"), object_of(removal)}});
}

Result<ConsulRecords> read_external_nodes(const ConsulClient& client) {
  ConsulRecords records;
  const auto add = [&](const wire::Json& node) -> Result<> {
    RecordFields fields = picked(node, "ID Node Address TaggedAddresses");
    fields["NodeMeta"] = node["Meta"].encoded();
    add_registration(records, node, "", "", fields);
    return {};
  };
  TRY(for_each_external_node(client, add));
  return records;
}

Result<ConsulRecords> read_external_services(const ConsulClient& client) {
  constexpr std::string_view kFields =
      "Kind ID Service Tags Address TaggedAddresses Meta Port SocketPath Weights EnableTagOverride Locality Proxy "
      "Connect";
  ConsulRecords records;
  const auto add = [&](const wire::Json& node) -> Result<> {
    const wire::JsonDocument whole(TRY(get_from(client, ConsulUrl("catalog/node/" + node["Node"].text()))));
    for (const auto& [id, service] : whole.root()["Services"].fields()) {
      add_registration(records, node, "Service", std::string(id), picked(service, kFields));
    }
    return whole.check();
  };
  TRY(for_each_external_node(client, add));
  return records;
}

Result<ConsulRecords> read_external_checks(const ConsulClient& client) {
  ConsulRecords records;
  const auto add = [&](const wire::Json& node) {
    return for_each_listed(client, "health/node/" + node["Node"].text(), [&](const wire::Json& check) -> Result<> {
      add_registration(records, node, "Check", check["CheckID"].text(),
                       picked(check, "CheckID Name Status Notes Output ServiceID Definition"));
      return {};
    });
  };
  TRY(for_each_external_node(client, add));
  return records;
}

constexpr ConsulKind kConsulKinds[] = {
    {"policies", true, read_policies},
    {"roles", true, read_roles},
    {"auth methods", true, read_methods},
    {"binding rules", true, read_bindings},
    {"tokens", true, read_tokens},
    {"queries", false, read_queries},
    {"intentions", false, read_intentions},
    {"config entries", false, read_config_entries},
    {"external nodes", false, read_external_nodes},
    {"external services", false, read_external_services},
    {"external checks", false, read_external_checks},
};

}  // namespace

std::span<const ConsulKind> consul_kinds() { return kConsulKinds; }

}  // namespace witan::cli
