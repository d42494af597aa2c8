// Part: the records for one step of a lookup, as a member sends them (docs/internals/formats/agent.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "services/dns/resolver.h"

namespace witan::dns {

// The parameters that request a part: "service=web&in=dc2".
std::string part_name(const DnsNeed& need);

// The service that a prepared query has selected, and the TTL of the query.
struct QueryResult {
  std::string service;
  std::optional<Duration> ttl;
};
// The text of a part up to the list of its records, which '}' follows. An empty datacenter says that the requested one
// is unknown.
std::string part_head(std::string_view datacenter, std::string_view version = {}, const QueryResult& query = {});

struct Part {
  // Nullopt if the text is unreadable.
  static std::optional<Part> parse(std::string_view json);
  DnsPart view() const;

  registry::Catalog catalog;
  std::string version;
  std::string datacenter;
  QueryResult query;
  mutable DnsRecordsByZone records{};  // built at the first lookup
};

}  // namespace witan::dns
