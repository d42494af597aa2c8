// HolderSet: the holders of one partition of a strict placement, as its primary reads and changes them (rule P8).
//
// The *holders* are the replicas that have all acknowledged writes, like Kafka's ISR. The primary *admits* a replica
// after it has copied the data, and removes a holder before it acknowledges a write without that holder. Each change is
// a compare-and-swap of one key, fenced by the token of the primary's lock, its *slot*. A *ticket* names one run of a
// replica, so that a late admission fails after a restart.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "foundation/base/guard.h"
#include "recipes/placement/holder_lookup.h"
#include "recipes/placement/holders.h"

namespace witan::placement {

// witan::HolderSet describes the operations and their errors, but a lost role is NotLeader here. An operation may begin
// when the last one has called back, and runs on the loop of its Api. The destructor drops the callback.
class HolderSet {
 public:
  using Done = client::Api::Done<void>;

  HolderSet(PartitionQuery query, Revision token);

  // The participants beside the primary that must have a write before it is acknowledged. They include all holders,
  // because only this object admits. None: refresh() must succeed first.
  const std::optional<std::vector<LocatedHolder>>& recipients() const { return recipients_; }
  // Errors: Refused if the partition has fewer holders than its minimum.
  void refresh(client::Api& api, Done done);

  void admit(client::Api& api, const Ticket& ticket, Done done);
  void remove(client::Api& api, const std::string& id, Done done);
  void read(client::Api& api, client::Api::Done<HolderView> done);

 private:
  // A rewrite of the record. Without an admission and a removal, the value stays.
  struct Change {
    std::optional<Ticket> admitted{};
    std::string storage{};  // of the admitted replica
    std::string removed{};
    Done done;
  };

  // Checks that the placement is strict, that the slot has the token, and that the record is readable.
  Result<> check_role(const PartitionRecords& records) const;
  // Sets recipients_ from the servers.
  void read_recipients(client::Api& api, Done done);
  // Checks the ticket of an admission and finds the replica's storage, and then calls read_record().
  void begin(client::Api& api, Change change);
  // Reads the record that the change replaces, and then calls commit().
  void read_record(client::Api& api, Change change);
  // Returns the record after the change.
  Result<Holders> apply(const Change& change, const PartitionRecords& records) const;
  // Writes the record, or begins again if one of the keys has changed.
  void commit(client::Api& api, Change change, const PartitionRecords& records);

  const PartitionQuery query_;
  const Revision token_;
  std::optional<std::vector<LocatedHolder>> recipients_;
  bool admission_in_doubt_ = false;  // an admission with an unknown outcome may still commit
  Guard guard_;
};

}  // namespace witan::placement
