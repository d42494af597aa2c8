// OwnAddress: an advertised address that no setting names, and the rule by which the process chooses it again.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/env/address.h"

namespace witan::config {

struct Config;

// The host in a Config whose address is not chosen yet. A process does not serve with this host.
inline constexpr char kUnchosenHost[] = "unchosen.invalid";

struct OwnAddress {
  Result<std::string> host;          // an error: the process must wait for its network
  std::vector<env::Address> others;  // the servers that must reach the process
  // Chooses among the present addresses of the machine. `routed` is the source address of the route to `others`, or
  // empty. Asks no DNS server, and may run on any thread.
  std::function<Result<std::string>(const std::string& routed)> choose;
  // Changes all values that were derived from the address.
  std::function<Result<>(Config&, const std::string& host)> apply;
};

}  // namespace witan::config
