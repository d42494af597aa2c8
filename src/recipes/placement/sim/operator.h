// PlacementOperator: creates the placement of a world, and then drains, enables, resets, accepts losses, changes the
// definition and deposes controllers. In some worlds it also acts as a rogue controller. After the faults, it undoes
// what keeps the placement from converging.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/batcher.h"
#include "foundation/base/guard.h"
#include "foundation/base/rng.h"
#include "recipes/placement/drain.h"
#include "recipes/placement/partition_view.h"
#include "recipes/placement/sim/recorded.h"

namespace witan::sim {

class PlacementOperator {
 public:
  // `api` and `recorded` must outlive the operator.
  PlacementOperator(client::Api& api, RecordedPlacement& recorded, Rng rng);

 private:
  using Snapshot = std::map<std::string, client::KeyValue>;  // all keys of the placement

  const std::string& any_id() { return recorded_.hosts[rng_.below(recorded_.hosts.size())].id; }
  void read();
  void act(const Snapshot& keys);
  void repair(const Snapshot& keys);
  void define(const Snapshot& keys, const placement::Definition& definition);
  void drain(const std::string& id);
  void enable(const Snapshot& keys, const std::string& id);
  void reset(const Snapshot& keys);
  // Gives up holders where needs_operator(), and rarely those of another partition that waits.
  void accept_losses(const Snapshot& keys, placement::Revision revision);
  // Whether the partition cannot continue without an operator.
  bool needs_operator(const placement::PartitionView& view) const;
  // Changes the weights of a partition. Some weights fit nowhere until the faults end.
  void weigh(const Snapshot& keys, placement::PartitionId partition);
  void depose(const Snapshot& keys);
  void give_rogue_order(const Snapshot& keys);
  void order(const Snapshot& keys, const client::KeyValue& report, const placement::Order& order, const char* what);
  void commit(client::Write write, const char* what);

  client::Api& api_;
  RecordedPlacement& recorded_;
  Rng rng_;
  client::Batcher batcher_;
  std::map<std::string, std::unique_ptr<placement::Drainer>> drainers_;  // by id
  Guard guard_;
};

}  // namespace witan::sim
