// Promotion: the step of a failover after which no mirror writes to a copy. It needs only the destination.
//
// Two marks stop the mirrors, including those of earlier releases:
// * The *fence* is a key without a lease that replaces all keys of the election. So the next transaction of the active
//   mirror fails, and no mirror is elected again, not even with --overwrite.
// * The checkpoint gets another version. So a repair ends before it deletes the keys of the election.
//
// The promotion then deposes the mirrors of overlapping prefixes, which find the fence at their next attempt.
//
// The remaining steps keep the locks of the copy apart from those of the source (core B7):
// 1. The promotion waits for the longest TTL of the source, after which no client of a lost source counts on a lock.
// 2. It raises the revision to the clock, which is above every fencing token of the source.
// 3. It ends Checkpoint::lease, and so deletes the copied locks and sessions. Only now can a client take such a lock.
#pragma once

#include <cstdint>
#include <string>

#include "client/connection/api.h"
#include "foundation/base/log.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {

struct PromotionOptions {
  std::string prefix;  // in the destination
  uint64_t id = 0;     // a random number, which tells this fence from that of another cluster
  bool waits = true;   // false: the clients of the source have stopped
  Logger log{};
};

struct Promotion {
  Checkpoint last;
  // Why a fencing token of the copy may be lower than one of the source, with the remedy. Empty if none can be.
  std::string token_risk{};
};

// May be repeated. `destination` must outlive the operation. Errors name the destination:
//   Invalid  the prefix is not that of a copy
//   others   the promotion may be incomplete
void promote(client::Api& destination, const PromotionOptions& options, client::Api::Done<Promotion> done);
// The first part of promote(), which stops the mirrors. Passes the last checkpoint of the copy.
void fence_copy(client::Api& destination, const std::string& prefix, uint64_t id, client::Api::Done<Checkpoint> done);

// Deletes the fence of the condition `fence`, unless a further promotion has replaced that fence.
void remove_fence(client::Api& destination, const client::Compare& fence, Function<void(Result<>)> done);

}  // namespace witan::mirror
