// Finds the holders of one partition with their addresses and states, for a transition or for the primary (rule P10).
//
// A *holder* is a participant that is recorded as having the partition's data, so a new replica can copy from it.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "foundation/base/time.h"
#include "recipes/placement/holder_reads.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"
#include "recipes/placement/replicas.h"

namespace witan::placement {

// The keys of a partition that say who has its data, at one revision.
struct PartitionRecords {
  Definition definition;
  Revision definition_modified = 0;
  StoredHolders holders;
  std::vector<client::KeyValue> slots;
};

// As witan::Holder.
struct LocatedHolder {
  Holder holder;
  Revision incarnation = 0;  // 0: not present
  std::string address{};
  std::string state{};
  bool primary = false;
};

struct HolderView {
  PartitionRecords records;
  std::vector<LocatedHolder> holders;  // the primary first
};

struct PartitionQuery {
  Keys keys;
  PartitionId partition = 0;
  Duration timeout{};                         // of each request
  std::shared_ptr<const Definition> known{};  // replaces the stored definition, which may have become unreadable
};

// Errors of both functions: NotFound or Corrupt for the definition; Invalid for an unknown partition; as Api::txn().
void read_partition(client::Api& api, const PartitionQuery& query, client::Api::Done<PartitionRecords> done);
// Takes up to three requests, whose sizes do not depend on the size of the placement.
void look_up_holders(client::Api& api, const PartitionQuery& query, client::Api::Done<HolderView> done);

// As witan::DataOrigin and witan::DataTransition.
enum class Origin : uint8_t { None, Own, Copy, NewPartition, NewEpoch };
struct HopData {
  Origin origin = Origin::None;
  Epoch epoch = 0;
  Epoch held_epoch = 0;
  std::vector<LocatedHolder> online;
};

// Says where the data of `self` comes from. Requires a view that was read after the start of the hop.
HopData describe_ascent(const Ascent& ascent, const Holder& self, const HolderView& view);

}  // namespace witan::placement
