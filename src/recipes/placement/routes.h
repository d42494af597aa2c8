// Routes: the replicas that serve each partition, from the keys below Keys::views() alone (rule P6). No I/O.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/connection/messages.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Part of the format (docs/internals/formats/placement.md). Requires: partitions > 0.
PartitionId partition_of(std::string_view key, uint32_t partitions);

struct Route {
  std::string id;
  std::string address;
  StateId state = 0;
  Revision token = 0;
};

// A change takes logarithmic time, and that of a registration also visits its replicas. Foreign keys are ignored, and
// an unreadable value leaves the earlier one in force.
class Routes {
 public:
  // `earlier` is the definition of a table that this one replaces.
  explicit Routes(Keys keys, std::optional<Definition> earlier = {});

  // Requires the order of a listing or of a watch, in which the definition comes first.
  void apply(const client::Event& change);
  // Returns the partitions whose routes may have changed since the last call.
  std::set<PartitionId> take_changed() { return std::exchange(changed_, {}); }

  // Errors: NotFound; Corrupt.
  const Result<Definition>& definition() const { return definition_; }
  // The replicas in `worst` or an earlier state that serve: by state, then the highest token first, then by id. A state
  // with a bound has no more routes than its bound. Requires a definition that has the partition.
  std::vector<Route> find(PartitionId partition, StateId worst) const;

 private:
  struct Host {
    bool live = false;
    std::string id;
    std::string address;
    std::set<PartitionId> partitions;
  };
  struct Replica {
    StateId state = 0;
    Revision token = 0;

    friend bool operator==(const Replica&, const Replica&) = default;
  };

  void apply_definition(const client::Event& change);
  void apply_registration(const ParsedKey& key, const client::Event& change);
  void apply_report(const ParsedKey& key, const client::Event& change);
  void forget_if_unused(Revision incarnation);

  Keys keys_;
  Result<Definition> definition_;
  std::optional<Definition> earlier_;
  std::map<Revision, Host> hosts_;                                // by incarnation; live, or with partitions
  std::map<std::string, Revision> incarnations_;                  // by the key of the registration
  std::map<std::pair<PartitionId, Revision>, Replica> replicas_;  // that serve
  std::set<PartitionId> changed_;
};

}  // namespace witan::placement
