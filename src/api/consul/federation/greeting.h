// Greeting: the request and the answer by which the servers of different datacenters watch and find each other.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/address.h"

namespace witan::api::consul {

inline constexpr size_t kMaxLinkedServers = 256;  // that one server greets

struct Greeting {
  std::string datacenter;
  std::string name;
  std::string id;
  bool has_leader = false;
  std::vector<env::Address> pool;  // WAN ports: that of the sender, and then those that answer it; may be empty
  std::string primary{};           // the sender's primary datacenter, which may be its own; empty up to 0.4.0
  bool primary_is_set = false;     // by a setting
};

// Accepts 1 to 63 lower-case letters, digits, '-' and '_'. Error: Invalid.
Result<> check_datacenter_name(std::string_view name);

std::string encode(const Greeting& greeting);
// Error: Invalid.
Result<Greeting> decode_greeting(std::string_view json);

}  // namespace witan::api::consul
