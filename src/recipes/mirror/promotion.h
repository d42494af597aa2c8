// Promotion: the step of a failover after which no mirror writes to a copy. It needs only the destination.
//
// Two marks stop the mirrors, including those of earlier releases:
// * The *fence* is a key without a lease that replaces all keys of the election. So the next transaction of the active
//   mirror fails, and no mirror is elected again, not even with --overwrite.
// * The checkpoint gets another version. So a repair ends before it deletes the keys of the election.
//
// The promotion then deposes the mirrors of overlapping prefixes, which find the fence at their next attempt. At last
// it ends Checkpoint::lease, and so deletes the locks and sessions of the source's clients.
#pragma once

#include <cstdint>
#include <string>

#include "client/connection/api.h"
#include "recipes/mirror/checkpoint.h"

namespace witan::mirror {

// Passes the last checkpoint of the copy. May be repeated. `id` is a random number, which tells this fence from that of
// another cluster. `destination` must outlive the operation. Errors name the destination:
//   Invalid  the prefix is not that of a copy
//   others   the promotion may be incomplete
void promote(client::Api& destination, const std::string& prefix, uint64_t id, client::Api::Done<Checkpoint> done);

// Deletes the fence of the condition `fence`, unless a further promotion has replaced that fence.
void remove_fence(client::Api& destination, const client::Compare& fence, Function<void(Result<>)> done);

}  // namespace witan::mirror
