// Rejections: decides when failures of TLS (foundation/env/tls_rejection.h) are final for a client of several members.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "foundation/base/time.h"

namespace witan::client {

// Records the failed connections since the last connection that worked.
class Rejections {
 public:
  // A renewal changes the files of clients and servers at different moments. A client that has worked before therefore
  // retries for this time, which is the default TTL of a session.
  static constexpr Duration kRenewalTime = seconds(10);

  // A server has answered on a new connection.
  void on_accepted();
  void on_rejected(const std::string& endpoint, Instant now);
  // No connection was made, for another reason than a rejection.
  void on_unreachable(const std::string& endpoint);
  // A connection ended before the first answer. An earlier rejection still counts, because a reset of the connection
  // can overtake the server's alert.
  void on_dropped(const std::string& endpoint) { tried_.insert(endpoint); }

  // Whether all `endpoints` have failed, and most of them by a rejection. A minority with bad certificates is like a
  // minority that is down.
  bool are_final(size_t endpoints, Instant now) const;

 private:
  std::set<std::string> tried_;
  std::set<std::string> rejecting_;  // a subset of tried_
  Instant grown_;                    // when rejecting_ last got a new endpoint
  bool has_worked_ = false;
};

}  // namespace witan::client
