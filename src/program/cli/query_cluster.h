// ClusterQuery: collects the state of a cluster through etcd's API, for `witan status` and `witan member can-stop`.
#pragma once

#include <string>
#include <vector>

#include "program/cli/send_requests.h"
#include "program/cli/status.h"
#include "services/status/cluster_status.h"

namespace witan::cli {

struct ClusterQuery {
  RequestSender& sender;
  std::vector<env::Address> endpoints;
  std::string token{};                              // empty: none
  Duration timeout = StatusTimes::kDefaultTimeout;  // of one round of requests
  // Until this time of the sender, once() begins again if no member serves, and one has refused the connection.
  Instant outwait_refusals_until{};

  // Queries the endpoints, and then all other members that the answers list. Blocks for a few seconds at most.
  health::ClusterStatus once() const;
  // As once(), but gives the members of a working cluster the time to connect to each other, as after a restart.
  health::ClusterStatus settled() const;
  // A gRPC call with the token.
  ServerRequest call(std::string path, std::string message = {}) const;
};

}  // namespace witan::cli
