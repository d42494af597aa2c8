// The URLs in etcd's flags.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/address.h"
#include "program/settings/values.h"

namespace witan::config {

struct EtcdUrl {
  std::string text;
  env::Address address;
  bool has_tls = false;
};

// Parses a list of URLs with the schemes http, https, unix and unixs. The result is not empty, and has no repetition.
Parsed<std::vector<EtcdUrl>> parse_etcd_urls(std::string_view text);

// A member of Witan has one address for the others. These functions convert the values of --initial-advertise-peer-urls
// and --initial-cluster to those of `witan serve`. Of several URLs of a member, both keep the same one. A scheme may be
// missing.
Parsed<std::string> peer_address_of(std::string_view urls);
Parsed<std::string> initial_cluster_of(std::string_view entries);

}  // namespace witan::config
