// ConsulMachine: the headers with which Witan's own clients describe their machine in requests to /v1/agent/, so that
// every member finds the same services and checks. services/discovery/identity.h has the members' side.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "foundation/wire/http1_client.h"

namespace witan::wire {

inline constexpr std::string_view kMachineAddressesHeader = "x-witan-machine-addresses";
inline constexpr std::string_view kAnyMemberHeader = "x-witan-any-member";
inline constexpr size_t kMaxMachineAddresses = 32;

struct ConsulMachine {
  std::string addresses;    // separated by commas; empty if the machine has only one address
  bool any_member = false;  // the client chooses among the members, so it does not mean the node of one server

  void describe_in(Http1Call& call) const {
    if (!call.url.target.starts_with("/v1/agent/")) return;
    if (!addresses.empty()) call.set_default(kMachineAddressesHeader, addresses);
    if (any_member) call.set_default(kAnyMemberHeader, "true");
  }
};

}  // namespace witan::wire
