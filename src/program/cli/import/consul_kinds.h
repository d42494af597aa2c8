// The records of Consul other than KV entries, as the requests that write them to Witan.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include "foundation/wire/json.h"
#include "program/cli/consul_flags.h"

namespace witan::cli {

struct ConsulRequest {
  std::string_view method;
  ConsulUrl url;
  std::string body{};
};

struct ConsulRecord {
  std::string label;  // for the report; has no secret
  ConsulRequest write;
  ConsulRequest erase;
  std::string public_id{};  // the id in Consul's paths, if the record has one
  bool is_opaque = false;   // Witan hides a part, so each run writes the record
};

struct ConsulRecords {
  std::map<std::string, ConsulRecord> by_id;  // an id is equal on both sides, and may be a secret
  wire::Texts omitted;                        // records that Witan cannot have, each with its cause
};

struct ConsulKind {
  std::string_view name;
  bool is_acl = false;
  // The same function reads Consul and Witan.
  Result<ConsulRecords> (*read)(const ConsulClient&) = nullptr;
};

// A record refers only to records of earlier kinds.
std::span<const ConsulKind> consul_kinds();

}  // namespace witan::cli
