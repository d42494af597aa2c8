// DataVersions: lets a strict placement compare the data of its holders, so that a disk from an older copy, or a
// restore of the cluster, does not make a stale replica the primary (docs/learn/library/placement.md).
//
//   witan::DataVersions(placement).enable();
//   const auto reader = [&](int partition) { return version_on_disk(partition); };
//   witan::with_versions(me, reader).run_with_data(stop, handler, data);
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "witan/export.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/result.h"

namespace witan {

// Names the last write that a replica has stored; {0, 0} without data. A replica has all writes before its version.
// The primary stores a write before it sends the write to the other holders.
struct DataVersion {
  Revision token = 0;    // the fencing token of the primary that made the write
  int64_t sequence = 0;  // rises with each write of that primary

  friend auto operator<=>(const DataVersion&, const DataVersion&) = default;
};

// Runs on threads of the participant, for up to 16 partitions at once, and in any state of the replica: also while the
// replica is offline or in a transition. After an error or an exception, the function is called again each second.
// A promotion waits five seconds for the result, and then counts the holder as absent until the result arrives.
using DataVersionReader = std::function<Result<DataVersion>(int partition)>;

// Returns the same participant, which reports the versions of its data. Only such a participant can take part in a
// placement that compares versions. Its DataOptions::storage must differ from that of all other disks.
[[nodiscard]] WITAN_API Participant with_versions(const Participant& participant, DataVersionReader reader);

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
