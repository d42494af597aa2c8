// Activity: the clients, prefixes and slow requests of a member. They name keys and people, so they are not metrics.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "foundation/base/time.h"

namespace witan::env {

struct Load {
  std::string name;
  double requests_per_s = 0;
  double bytes_per_s = 0;
};

// Finds the names with the most requests and bytes of the last 30 to 60 s, in bounded memory. A full list drops its
// lighter names, so the rates of rare names may be too low.
class HotList {
 public:
  static constexpr size_t kMaxNames = 512;
  static constexpr size_t kMaxNameBytes = 128;  // longer names are cut
  static constexpr size_t kShown = 20;
  static constexpr Duration kWindow = seconds(30);

  HotList() = default;
  HotList(const HotList&) = delete;
  HotList& operator=(const HotList&) = delete;

  // Counts one request. `now` must not decrease.
  void add(Instant now, std::string_view name, size_t bytes);
  // Appends the names with the most requests and those with the most bytes, kShown of each. `label` precedes a name.
  void report(Instant now, std::string_view label, std::vector<Load>& out) const;

 private:
  struct Count {
    uint64_t requests = 0;
    uint64_t bytes = 0;
  };
  using Counts = std::array<Count, 2>;  // of the previous window and of the present one

  void begin_window(Instant now);
  void drop_light_names();

  absl::flat_hash_map<std::string, Counts> counts_;
  // The entry of the last request, because requests in a row mostly have the same name. Null after a removal.
  std::pair<const std::string, Counts>* last_ = nullptr;
  Instant window_;  // the start of the present window
  Instant since_;   // the start of the previous window, or `window_` if there is none
};

// The name under which HotList counts a key: its first two folders, such as "/registry/pods/". A key without a folder
// is its own prefix.
std::string_view prefix_of(std::string_view key);
// The name under which HotList counts a client: "10.0.0.5" for "10.0.0.5:4711".
inline std::string_view client_of(std::string_view remote) { return remote.substr(0, remote.rfind(':')); }

// Counts the requests that have waited for their turn or for memory, by sender.
class SlowedSenders {
 public:
  // A shorter wait is not counted, because it is normal under any load.
  static constexpr Duration kNoticeable = milliseconds(20);

  void add(Instant now, std::string_view sender, Duration waited) {
    if (waited < kNoticeable) return;
    ++count_;
    senders_.add(now, sender, static_cast<size_t>(waited / milliseconds(1)));
  }
  uint64_t count() const { return count_; }
  // In place of bytes, a Load has the milliseconds of waiting.
  void report(Instant now, std::vector<Load>& out) const { senders_.report(now, "", out); }

 private:
  HotList senders_;
  uint64_t count_ = 0;
};

struct SlowRequest {
  WallTime ended;
  std::string what;  // "put /a/b"; printable
  Duration took{};
  std::string_view phase;  // the longest one; a constant
  Duration phase_took{};
};

struct Activity {
  std::vector<Load> clients;  // a client of several loops has several entries
  std::vector<Load> reads;    // by prefix
  std::vector<Load> writes;
  std::vector<Load> users;        // by subject
  std::vector<Load> slowed;       // see SlowedSenders
  std::vector<SlowRequest> slow;  // oldest first

  void add(const Activity& other);
};

}  // namespace witan::env
