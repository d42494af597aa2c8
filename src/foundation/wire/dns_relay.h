// DNS messages for a server that passes queries on to another server.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/wire/dns.h"

namespace witan::wire {

// These require a whole header.
DnsCode dns_code_of(std::string_view response);
std::string with_dns_id(std::string message, uint16_t id);
std::string with_recursion_available(std::string response);

// True if `response` has the id and the question of `query`, which must have no error.
bool responds_to(std::string_view response, const DnsQuery& query);

// A recursive query without EDNS, with the id 0.
std::string encode_dns_query(const DnsName& name, DnsType type);

// Both functions parse whole messages, and so ignore those above DnsWriter::kClassicSize.
// Returns the target of the last answer if that answer is a CNAME.
std::optional<DnsName> open_alias_of(std::string_view response);
// Adds as many answers of `of_target` as fit into DnsWriter::kClassicSize.
std::string with_answers_of(std::string response, std::string_view of_target);

}  // namespace witan::wire
