// HolderReads: reads the stored holders of partitions, many in one transaction, because a failover claims many slots.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/messages.h"
#include "foundation/base/guard.h"
#include "foundation/env/once_per_turn.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/keys.h"

namespace witan::placement {

struct StoredHolders {
  // None if the key is absent or unreadable, or if a controller that knows no holders has changed the partition since.
  std::optional<Holders> record;
  Revision modified = 0;  // of the key
  Epoch epoch = 0;        // also without a record
  std::vector<std::string> owners;
};

// Takes the results of reading Keys::holders() and Keys::owners() at one revision.
StoredHolders stored_holders(const client::RangeResponse& holders, const client::RangeResponse& owners,
                             Strictness strictness);

// Reads the ranges at one revision. The result has a response for each range. Errors: as Api::txn().
using Ranges = std::vector<client::RangeResponse>;
void read_together(client::Api& api, std::vector<client::RangeRequest> ranges, Duration timeout,
                   client::Api::Done<Ranges> done);
inline client::RangeRequest keys_below(const std::string& prefix) {
  return {.key = prefix, .range_end = client::prefix_end(prefix)};
}

// All calls and callbacks run on the loop of the Api. Callbacks must not destroy this object.
// The destructor drops the callbacks.
class HolderReads {
 public:
  // `api` and `keys` must outlive this object.
  HolderReads(client::Api& api, const Keys& keys, Strictness strictness);

  // The result is not older than this call. Errors: as Api::txn().
  void read(PartitionId partition, client::Api::Done<StoredHolders> done);

 private:
  struct Read {
    PartitionId partition = 0;
    client::Api::Done<StoredHolders> done;
  };

  // Sends the first reads, unless a transaction is in flight.
  void send();
  // Ends the reads in flight.
  void on_response(const Result<Ranges>& ranges);

  client::Api& api_;
  const Keys& keys_;
  const Strictness strictness_;
  std::deque<Read> reads_;
  size_t in_flight_ = 0;  // the first ones of reads_
  env::OncePerTurn send_;
  Guard guard_;
};

}  // namespace witan::placement
