// DataVersions: lets a strict placement compare the data of its holders, so that a disk from an older copy, or a
// restore of the cluster, does not make a stale replica the primary (docs/learn/library/placement.md).
//
//   witan::DataVersions(placement).enable();
//   const auto reader = [&](int partition) { return version_on_disk(partition); };
//   me.run_with_data(stop, handler, {.storage = disk_id, .read_version = reader});
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "witan/export.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/result.h"

namespace witan {

// A holder that its partition has gone on without. It gets no replica until its version has been compared.
struct SkippedHolder {
  int partition = 0;
  std::string id;
  std::string storage;
  DataVersion base;                  // from which the partition has gone on
  std::optional<DataVersion> newer;  // the holder has reported this higher version, so the partition has stopped
};

struct VersionStatus {
  bool enabled = false;
  std::chrono::nanoseconds timeout{};  // 0: none
  int64_t timeouts = 0;                // the promotions that have used the timeout, since enable()
  std::vector<SkippedHolder> skipped;  // by partition
};

// All functions fail as those of Placement if the placement does not exist or is unreadable.
class WITAN_API DataVersions {
 public:
  explicit DataVersions(Placement placement);

  // Switches the comparison on, or changes its timeout. After all holders of a partition were down, the partition waits
  // for all of them, but at most for `timeout`. 0 means no limit, and none keeps the stored timeout, so a program may
  // call this at each start. Errors: Invalid if the placement is not strict; Refused while a participant reports no
  // versions, or a controller cannot compare them.
  Result<> enable(std::optional<std::chrono::nanoseconds> timeout = {}) const;
  // Errors: Refused while a partition waits or has skipped holders, because their data could be overwritten.
  Result<> disable() const;
  // Reads the whole placement.
  Result<VersionStatus> status() const;
  // Continues a stopped partition from the newer data of a skipped holder, in a new epoch. The writes since the holder
  // was skipped are lost; Placement::accept_data_loss() makes the opposite choice. Errors: Invalid for an unknown
  // partition; Refused if `id` has reported no newer data, or if the primary has not stepped down yet.
  Result<> keep_data_of(int partition, const std::string& id) const;
  // Forgets a skipped holder whose disk is gone for good, in all partitions in which it has reported no newer data.
  // Each of these partitions begins a new epoch. Returns their number.
  Result<int> give_up(const std::string& id) const;

 private:
  Placement placement_;
};

}  // namespace witan
