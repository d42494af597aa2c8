// `witan status`: collects the state of a cluster through etcd's API, and prints the state as text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/env/address.h"
#include "foundation/os/boot_time.h"
#include "foundation/os/tls_client.h"
#include "services/status/verdict.h"

namespace witan::cli {

using health::ClusterStatus;
using health::MemberStatus;
using health::Verdict;

// The state and the problems as text, in complete lines.
std::string text_of(const ClusterStatus& cluster);

struct StatusTimes {
  static constexpr Duration kDefaultTimeout = seconds(2);

  Duration timeout = kDefaultTimeout;  // of one round of requests
  Instant begun = os::boot_now();      // the login and the query share one wait for members that refuse connections
};

// Runs ClusterQuery::settled() on the real network.
ClusterStatus query_cluster(const std::vector<env::Address>& endpoints, const os::TlsClient& tls = {},
                            const std::string& token = {}, StatusTimes times = {});

// Returns a token for query_cluster(), or the refusal of a member. The token is empty if no member has judged the
// password, also because access control is off. `user` is NAME:PASSWORD.
Result<std::string> token_for_status(const std::vector<env::Address>& endpoints, const os::TlsClient& tls,
                                     std::string_view user, StatusTimes times = {});

// As env::parse_address(), but also accepts https://.
Result<env::Address> parse_client_url(std::string_view url);

// Returns one line for each row, with aligned columns. No row may be empty.
std::string table(const std::vector<std::vector<std::string>>& rows, size_t gap = 2);

}  // namespace witan::cli
