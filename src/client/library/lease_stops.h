// LeaseStops: triggers stop tokens when leases are lost. Uses a separate thread, so that neither a busy loop nor a user
// callback can delay a stop.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <vector>

#include "client/connection/messages.h"
#include "foundation/base/time.h"
#include "foundation/os/descriptor.h"

namespace witan::library {

// All functions may be called from any thread.
class LeaseStops {
 public:
  LeaseStops() = default;
  // Starts the thread. Throws std::system_error if the process has no free descriptor or thread.
  void start();
  std::thread::id thread() const { return thread_.get_id(); }
  // Joins the thread, so the destructor must run on another thread.
  ~LeaseStops();
  LeaseStops(const LeaseStops&) = delete;
  LeaseStops& operator=(const LeaseStops&) = delete;

  // The lease is held until `deadline` (CLOCK_BOOTTIME). Called again after each renewal.
  void set_deadline(client::LeaseId lease, Instant deadline);
  // Triggers all stop tokens of the lease now.
  void lose(client::LeaseId lease);
  // The time until the deadline of the lease; 0 if it is lost.
  Duration remaining(client::LeaseId lease) const;

  // Requests `stop` when the lease is lost; at once if it is lost already.
  using StopId = uint64_t;
  StopId add(client::LeaseId lease, std::stop_source stop);
  // Unregisters the stop source. A stop request that has already begun still completes.
  void remove(client::LeaseId lease, StopId id);

 private:
  struct Lease {
    Instant deadline;
    std::map<StopId, std::stop_source> stops;
  };

  void run();
  std::vector<std::stop_source> take_due();
  void arm();  // requires mutex_

  mutable std::mutex mutex_;
  std::map<client::LeaseId, Lease> leases_;
  std::vector<std::stop_source> due_;  // stops of leases that are lost already
  StopId last_id_ = 0;
  bool ending_ = false;
  std::optional<os::Descriptor> timer_;  // a timerfd on CLOCK_BOOTTIME that wakes the thread; armed with mutex_ held
  std::thread thread_;
};

}  // namespace witan::library
