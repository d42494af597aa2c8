// UserLimits: the request rate and the watchers of each user or token on one member, counted over all its API loops.
// All callers without credentials count as one user. Root has no limits, so that an operator can always act.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/auth/judge.h"
#include "foundation/base/time.h"

namespace witan::api {

// Thread-safe.
class UserLimits {
 public:
  // 0: no limit.
  struct Limits {
    uint32_t requests_per_second = 0;  // the requests of one second may come at once
    uint32_t watchers = 0;
    uint32_t leases = 0;    // in the whole cluster; the store counts them
    uint32_t sessions = 0;  // Consul's, with or without a TTL, in the whole cluster
  };

  explicit UserLimits(const Limits& limits) : limits_(limits), counts_(kSlots) {}

  static bool is_limited(const auth::Standing& who) { return who.owner != 0 && !who.rights->is_root(); }
  uint32_t leases_of(const auth::Standing& who) const { return is_limited(who) ? limits_.leases : 0; }
  uint32_t sessions_of(const auth::Standing& who) const { return is_limited(who) ? limits_.sessions : 0; }

  // Counts a request, or returns false.
  bool admit(const auth::Standing& who, Instant now) {
    if (limits_.requests_per_second == 0 || !is_limited(who)) return true;
    constexpr int64_t kSecond = Duration(seconds(1)).count();
    const int64_t cost = kSecond / limits_.requests_per_second;
    std::atomic<int64_t>& paid_until = counts_[who.owner % kSlots].paid_until_ns;
    for (int64_t before = paid_until.load(std::memory_order_relaxed);;) {
      const int64_t after = std::max(before, now.ns) + cost;
      if (after > now.ns + kSecond) return false;
      if (paid_until.compare_exchange_weak(before, after, std::memory_order_relaxed)) return true;
    }
  }

 private:
  friend class WatcherShare;
  // More than the tables can hold. Two users share their limits if they were created this many changes apart.
  static constexpr size_t kSlots = size_t{1} << 16;
  struct Counts {
    std::atomic<int64_t> paid_until_ns{INT64_MIN};
    std::atomic<int64_t> watchers{0};
  };

  const Limits limits_;
  std::vector<Counts> counts_;
};

// The watchers that one stream, connection or query has. The destructor releases them.
class WatcherShare {
 public:
  // `limits` may be null.
  explicit WatcherShare(std::shared_ptr<UserLimits> limits) : limits_(std::move(limits)) {}
  ~WatcherShare() { add(-held_); }
  WatcherShare(const WatcherShare&) = delete;
  WatcherShare& operator=(const WatcherShare&) = delete;

  bool counts() const { return limits_ != nullptr && limits_->limits_.watchers != 0; }
  // Sets the number of watchers. Returns false, and keeps the number, if more would exceed the limit of the user.
  bool resize(const auth::Standing& who, size_t watchers) {
    if (!counts()) return true;
    const int64_t before = held_;
    add(-held_);
    if (!UserLimits::is_limited(who)) return true;
    owner_ = who.owner;
    if (add(static_cast<int64_t>(watchers)) <= limits_->limits_.watchers || held_ <= before) return true;
    add(before - held_);
    return false;
  }

 private:
  // Returns the total of the user.
  int64_t add(int64_t watchers) {
    if (watchers == 0) return 0;
    held_ += watchers;
    return limits_->counts_[owner_ % UserLimits::kSlots].watchers.fetch_add(watchers, std::memory_order_relaxed) +
           watchers;
  }

  const std::shared_ptr<UserLimits> limits_;
  uint32_t owner_ = 0;
  int64_t held_ = 0;
};

}  // namespace witan::api
