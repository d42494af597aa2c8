// PreparedQuery: a stored selection of instances, with the datacenters to ask if it selects none. No I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "api/consul/names.h"

namespace witan::api::consul {

inline constexpr size_t kMaxQueryName = 256;

// The part of a query that each datacenter evaluates.
struct QuerySelection {
  std::string service;
  bool connect = false;  // selects the proxies and native instances of the service
  bool only_passing = false;
  wire::Texts ignored_checks;
  wire::Texts tags;  // "!tag" excludes
  wire::TextMap node_meta;
  wire::TextMap service_meta;
  wire::Texts written_fields{};  // the lists and maps that were not null; the others are null in answers, too
};
// Both use the fields of the object Service in Consul's API.
QuerySelection read_selection(wire::Json in);
void write_selection(wire::JsonWriter& out, const QuerySelection& selection);

struct PreparedQuery {
  std::string id;
  std::string name;  // may be empty; of a template: the prefix of the names that it serves
  std::string session;
  std::string token;  // in a request: a secret; stored: the accessor of the token whose rights the query has
  bool is_template = false;
  std::string pattern;  // a regular expression for ${match(N)}
  bool removes_empty_tags = false;
  QuerySelection selection;
  uint32_t nearest = 0;     // so many datacenters are asked by their round trip,
  wire::Texts datacenters;  // and then these
  std::string near;         // the node whose instances come first
  std::string dns_ttl;
  registry::Source source;
};

// Reads the body of a request. Error: Invalid.
Result<PreparedQuery> parse_query(std::string_view json);
// The form of Consul's API, with `token` in the field Token.
std::string query_json(const PreparedQuery& query, std::string_view token);

// The prefix of the key of a query with this name, which `key_of()` continues with the id. Names have no case.
std::string query_prefix(std::string_view name, bool is_template);
std::string key_of(const PreparedQuery& query);
inline std::string encode(const PreparedQuery& query) { return query_json(query, query.token); }
// Error: Invalid, also if the value does not belong to the key.
Result<PreparedQuery> decode_query(registry::Source source, std::string_view value);

// The query with this id. A query ends with its session. Error: NotFound.
Result<PreparedQuery> query_with_id(const View& view, std::string_view id);
bool has_ended(const View& view, const PreparedQuery& query);
// The query with this id or name, or else the template with the longest prefix of the name, with its variables
// replaced. Errors: NotFound; Invalid.
Result<PreparedQuery> resolve_query(const View& view, std::string_view id_or_name);

// The id of a query without a name is its secret, so reading such a query needs no right.
bool is_governed(const PreparedQuery& query);

// The right that the caller needs to store or delete the query.
// For a query without a name, the right to write its session or its service is sufficient, too.
auth::Need need_to_write(const PreparedQuery& query, const Clearance& clearance, const View& view);

}  // namespace witan::api::consul
