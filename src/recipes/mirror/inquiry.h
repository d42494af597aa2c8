// Inquiry: asks the source for two facts that its keys and events lack, before the mirror writes those keys.
//
// * The ACLs of znodes. A copy has none, so the copy of a protected znode would be open to more clients.
// * The TTLs of leases and of Consul's sessions. A promotion waits for the longest one (promotion.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "client/connection/pager.h"
#include "foundation/base/guard.h"
#include "recipes/mirror/checkpoint.h"
#include "recipes/mirror/clusters.h"

namespace witan::mirror {

class Inquiry {
 public:
  // Passes a key of the source that has an ACL, if there is one. Errors name the source.
  using Done = client::Api::Done<std::optional<std::string>>;

  // `clusters` must outlive the inquiry. It begins with questions if `stored` lacks a TTL that the copy needs.
  Inquiry(const Clusters& clusters, bool checks_acls, const Checkpoint& stored);

  // Adds the questions about a change.
  void add(const Change& change);
  bool has_questions() const { return !keys_.empty() || !leases_.empty() || asks_for_sessions_ || source_keys_; }
  // Asks all questions. Requires has_questions(), and that no earlier call is in progress. `done` runs later, unless
  // this object has ended, and may destroy this object.
  void ask(Done done);

  int64_t longest_ttl_s() const { return longest_ttl_s_; }

 private:
  // Sends the next requests, or calls done_.
  void proceed();
  void ask_for_acls();
  void ask_for_ttl(client::LeaseId lease);
  void ask_for_sessions();
  void list_leases();
  void note_ttl(int64_t ttl_s);
  // A request has ended.
  void on_response();

  const Clusters& clusters_;
  bool checks_acls_;  // false also if the source does not know the call, as etcd does not
  int64_t longest_ttl_s_;
  std::set<std::string> keys_;                // of the source; not asked for yet
  std::set<client::LeaseId> leases_;          // not asked for yet
  std::set<client::LeaseId> known_;           // recent leases whose TTL counts in longest_ttl_s_
  std::optional<client::Pager> source_keys_;  // the keys whose leases are still to be listed
  bool asks_for_sessions_;
  bool has_consul_entries_ = false;
  size_t unanswered_ = 0;
  Result<std::optional<std::string>> outcome_ = std::optional<std::string>();
  Done done_;
  Guard guard_;
};

}  // namespace witan::mirror
