// Shards: the data of a participant in a strict placement, kept by the rules of witan::HolderSet. Its primaries write
// all the time, also after the end of their roles, until their next transition begins.
//
// Messages between replicas take no time, but can be lost. Each message has all data of its partition.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "foundation/env/timer.h"
#include "recipes/placement/holder_set.h"
#include "recipes/placement/replicas.h"
#include "recipes/placement/sim/recorded.h"

namespace witan::sim {

class Shards {
 public:
  // `api` and `recorded` must outlive this object. Requires that the participant has a disk.
  Shards(client::Api& api, RecordedPlacement& recorded, const std::string& id, Rng rng);
  ~Shards();
  Shards(const Shards&) = delete;
  Shards& operator=(const Shards&) = delete;

  // Does the work of a transition's handler. An admission can end before or after the transition.
  void begin(const placement::Hop& hop);
  // The handler has succeeded.
  void end(const placement::Hop& hop);
  // Whether a primary has removed a holder since the last call.
  bool take_removal() { return std::exchange(has_removed_, false); }

 private:
  struct Request {
    placement::Holder from;
    placement::Ticket ticket;
  };
  struct Primary {
    Primary(const placement::PartitionQuery& query, placement::Revision the_token)
        : partition(query.partition), token(the_token), holders(query, the_token) {}

    const placement::PartitionId partition;
    const placement::Revision token;
    placement::HolderSet holders;
    std::deque<Request> requests;  // for a copy
    bool busy = false;             // an operation of `holders` runs
  };

  placement::PartitionQuery query(placement::PartitionId partition) const;
  bool loses_message();
  // Looks up the primary, and sends the ticket to the primary.
  void request_copy(const placement::Hop& hop);
  // Gives each idle primary its next operation.
  void work();
  // Sends the partition's data. Returns whether the replica has confirmed the data.
  bool send(const Primary& primary, const placement::Holder& to);
  // Serves the first request.
  void copy_and_admit(Primary& primary);
  // Stores a new write and sends the write to the holders, as soon as those are known.
  void write(Primary& primary);
  // Removes the holders that lack the write, and then acknowledges the write.
  void acknowledge(Primary& primary, uint64_t number, std::vector<std::string> lacking);

  client::Api& api_;
  RecordedPlacement& recorded_;
  ShardDisk& disk_;
  const placement::Holder self_;
  Rng rng_;
  std::set<placement::PartitionId> open_;  // receive data
  std::map<placement::PartitionId, Primary> primaries_;
  bool has_removed_ = false;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::sim
