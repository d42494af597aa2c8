// check_placement_data(): checks the data in the replicas of one strict placement. The rules:
//
//   durable  a new primary has each write that an earlier primary has acknowledged, at whatever time. At the end, each
//            holder has all acknowledged writes. Only a loss that the operator has accepted in between is an excuse.
//            A reported timeout excuses a primary, but not the holders at the end, because all disks have returned
//   kept     if a disk from an older copy can be the only holder, `durable` excuses the writes that the copy lacks. But
//            no primary overwrites such a write on another replica unless the operator accepts a loss
//   stop     a partition stops only after a timeout, or after a disk has lost writes
//   new      no replica is told that its partition is new after a write was acknowledged
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// The history of the data of one partition. Fencing tokens are revisions.
struct PartitionWrites {
  struct Acknowledged {
    uint64_t write = 0;
    int64_t token = 0;  // of the primary
    Instant when{};
  };
  // The data of a replica that must have the writes of all tokens below `revision`.
  struct Copy {
    std::string participant;
    int64_t revision = 0;
    std::set<uint64_t> writes{};
    bool is_final = false;
  };

  std::vector<Acknowledged> acknowledged{};  // in the order of time
  std::vector<Copy> copies{};
  std::vector<int64_t> accepted_losses{};     // revisions
  std::vector<int64_t> timeouts{};            // revisions
  std::vector<Instant> told_new{};            // the starts of transitions that were told that the partition is new
  std::set<uint64_t> rolled_back{};           // the writes that a disk has lost to an older copy
  std::map<uint64_t, int64_t> overwritten{};  // by write: the token of the first primary that erased it on a replica
  bool old_disk_can_be_alone = false;
  bool has_stopped = false;
};

std::vector<Violation> check_placement_data(const std::vector<PartitionWrites>& partitions);

}  // namespace witan::verify
