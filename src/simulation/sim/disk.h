// Disk: the simulated disk of a machine. A power failure keeps the durable bytes and any part of the unsynced changes,
// torn at any byte.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/rng.h"
#include "foundation/env/testing/memory_disk.h"
#include "simulation/sim/system.h"

namespace witan::sim {

class Disk final : public env::testing::MemoryDisk {
 public:
  Disk(Scheduler& scheduler, Rng rng) : scheduler_(scheduler), rng_(std::move(rng)) {}

  // Cuts the power: any part of the unsynced changes is lost. Open files become stale.
  void lose_power();
  // Calls lose_power() at the `count`th disk operation from now. Until power_on(), all later operations of the
  // process fail. `then` runs as an event of its own after the failure.
  void lose_power_after(uint64_t count, Task then);
  // Restores the power: operations succeed again after lose_power_after().
  void power_on() { dark_ = false; }
  // Cancels lose_power_after().
  void keep_power() { power_until_.reset(); }
  // While the disk is full, operations that need space fail.
  void set_full(bool full) { full_ = full; }
  // Flips one bit of a random synced file. Returns the file's path, or nullopt if no bit was flipped. In files whose
  // path begins with `logs`, the data of the last sync is not damaged.
  std::optional<std::string> rot(std::string_view logs);
  // The durable content before rot() damaged the disk; null if the disk is not damaged.
  const Disk* before_rot() const { return before_rot_.get(); }
  void wipe();
  // Replaces the whole content by the durable content of `copy`. Requires that no process uses the disk.
  void put_back(const Disk& copy);

  // Returns a copy of the durable content: the minimum that a power failure now would leave.
  std::unique_ptr<Disk> durable_image(Scheduler& scheduler) const;
  // The same without copying: the view refers to the bytes of this disk, which must outlive the view unchanged.
  std::unique_ptr<Disk> durable_view(Scheduler& scheduler) const;
  // Changes whenever the durable content may have changed.
  uint64_t durable_version() const { return durable_version_; }
  uint64_t torn_writes() const { return torn_; }
  bool empty() const { return live_.empty(); }

 private:
  Result<> begin_operation(std::string_view what, const std::string& path, bool needs_space) override;
  std::optional<size_t> written_before_failure(const Change& write, size_t file_size) override;
  std::string after_failure(const Inode& inode);
  void tear(std::string& bytes, const Change& change);
  // True if the byte at `at` was written by the last sync or later.
  static bool is_newest(const Inode& inode, uint64_t at);

  Scheduler& scheduler_;
  Rng rng_;
  std::unique_ptr<Disk> before_rot_;
  uint64_t torn_ = 0;
  std::optional<uint64_t> power_until_;
  Task on_power_lost_;
  bool dark_ = false;  // the power has failed, but the process has not been ended yet
  bool full_ = false;
};

}  // namespace witan::sim
