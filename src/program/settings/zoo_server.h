// ZooServer: a server of a ZooKeeper cluster, as a line server.N of its configuration describes it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/env/address.h"
#include "program/settings/values.h"

namespace witan::config {

struct ZooServer {
  uint32_t number = 0;         // N
  env::Address quorum;         // for the other servers; Witan uses it as the member's peer address
  uint16_t election_port = 0;  // not used, but visible in /zookeeper/config
  bool observer = false;
  std::optional<env::Address> client;  // none: clientPort applies
  std::string text;                    // the value as it was written

  // "server.1=a:2888:3888"
  std::string line() const;
};

// Parses "HOST:PORT:PORT[:participant|:observer][;[HOST:]PORT]". Of several addresses, which '|' separates, the first
// is used.
Parsed<ZooServer> parse_zoo_server(uint32_t number, std::string_view text);

}  // namespace witan::config
