// Inquiry: asks the source for two facts that its keys and events lack, before the mirror writes those keys.
//
// * The ACLs of znodes. A copy has none, so the copy of a protected znode would be open to more clients.
// * The TTLs of leases. A promotion waits for the longest one (promotion.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "foundation/base/guard.h"
#include "recipes/mirror/clusters.h"

namespace witan::mirror {

class Inquiry {
 public:
  // Passes a key of the source that has an ACL, if there is one. Errors name the source.
  using Done = client::Api::Done<std::optional<std::string>>;

  // `clusters` must outlive the inquiry. `longest_ttl_s` is that of the stored checkpoint.
  Inquiry(const Clusters& clusters, bool checks_acls, int64_t longest_ttl_s)
      : clusters_(clusters), checks_acls_(checks_acls), longest_ttl_s_(longest_ttl_s) {}

  // Adds the questions about a change.
  void add(const Change& change);
  bool has_questions() const { return !keys_.empty() || !leases_.empty(); }
  // Asks all questions. Requires has_questions(), and that no earlier call is in progress. `done` runs later, unless
  // this object has ended, and may destroy this object.
  void ask(Done done);

  int64_t longest_ttl_s() const { return longest_ttl_s_; }

 private:
  // Sends the next requests, or calls done_.
  void proceed();
  void ask_for_acls();
  void ask_for_ttl(client::LeaseId lease);
  // A request has ended.
  void on_response();

  const Clusters& clusters_;
  bool checks_acls_;  // false also if the source does not know the call, as etcd does not
  int64_t longest_ttl_s_;
  std::set<std::string> keys_;        // of the source; not asked for yet
  std::set<client::LeaseId> leases_;  // not asked for yet
  std::set<client::LeaseId> known_;   // recent leases whose TTL counts in longest_ttl_s_
  size_t unanswered_ = 0;
  Result<std::optional<std::string>> outcome_ = std::optional<std::string>();
  Done done_;
  Guard guard_;
};

}  // namespace witan::mirror
