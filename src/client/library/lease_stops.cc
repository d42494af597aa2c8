#include "client/library/lease_stops.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <ctime>
#include <system_error>
#include <utility>

#include "client/library/boot_clock.h"
#include "foundation/base/check.h"
#include "foundation/os/loop.h"

namespace witan::library {

void LeaseStops::start() {
  timer_.emplace(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
  if (!timer_->valid()) throw std::system_error(errno, std::generic_category(), "timer");
  thread_ = std::thread([this] {
    os::name_this_thread("witan-stops");
    run();
  });
}

LeaseStops::~LeaseStops() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
    arm();
  }
  thread_.join();
}

void LeaseStops::set_deadline(client::LeaseId lease, Instant deadline) {
  const std::lock_guard lock(mutex_);
  leases_[lease].deadline = deadline;
  arm();
}

void LeaseStops::lose(client::LeaseId lease) {
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return;
  found->second.deadline = Instant{};
  arm();
}

Duration LeaseStops::remaining(client::LeaseId lease) const {
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(lease);
  return found == leases_.end() ? Duration::zero() : std::max(found->second.deadline - boot_now(), Duration::zero());
}

LeaseStops::StopId LeaseStops::add(client::LeaseId lease, std::stop_source stop) {
  const std::lock_guard lock(mutex_);
  const StopId id = ++last_id_;
  if (const auto found = leases_.find(lease); found != leases_.end()) {
    found->second.stops.emplace(id, std::move(stop));
  } else {
    due_.push_back(std::move(stop));
    arm();
  }
  return id;
}

void LeaseStops::remove(client::LeaseId lease, StopId id) {
  const std::lock_guard lock(mutex_);
  if (const auto found = leases_.find(lease); found != leases_.end()) found->second.stops.erase(id);
}

void LeaseStops::run() {
  for (;;) {
    // A stop runs the callbacks of the user, which may call this object.
    for (std::stop_source& stop : take_due()) stop.request_stop();
    {
      const std::lock_guard lock(mutex_);
      if (ending_ && due_.empty()) return;
      arm();
    }
    uint64_t expirations = 0;
    // An interrupted read is harmless, because the loop repeats.
    [[maybe_unused]] const ssize_t size = ::read(timer_->get(), &expirations, sizeof(expirations));
  }
}

std::vector<std::stop_source> LeaseStops::take_due() {
  const std::lock_guard lock(mutex_);
  std::vector<std::stop_source> due = std::exchange(due_, {});
  const Instant now = boot_now();
  for (auto next = leases_.begin(); next != leases_.end();) {
    const auto lease = next++;
    if (lease->second.deadline > now) continue;
    for (auto& [id, stop] : lease->second.stops) due.push_back(std::move(stop));
    leases_.erase(lease);
  }
  return due;
}

void LeaseStops::arm() {
  if (!timer_ || !timer_->valid()) return;
  Instant next = ending_ || !due_.empty() ? Instant{} : Instant::never();
  for (const auto& [id, lease] : leases_) next = std::min(next, lease.deadline);
  itimerspec when{};  // zero disarms the timer, and a past time lets it expire at once
  if (next != Instant::never()) {
    const int64_t ns = std::max(next.ns, int64_t{1});
    when.it_value.tv_sec = ns / 1'000'000'000;
    when.it_value.tv_nsec = ns % 1'000'000'000;
  }
  CHECK(::timerfd_settime(timer_->get(), TFD_TIMER_ABSTIME, &when, nullptr) == 0, "a timer cannot be set");
}

}  // namespace witan::library
