// WriteTurns: decides when the writes of this member's clients enter the log (core P7). The time is an argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/store/types.h"
#include "foundation/env/activity.h"
#include "foundation/env/fair_queue.h"
#include "foundation/env/metrics.h"

namespace witan::node {

// A write is in flight from its turn until its outcome. Everything in the log delays the writes behind it, so only a
// window of cost is in flight, and further writes wait in a fair queue. A *light* write passes beside the window,
// because its sender has little in flight. Costs are in bytes (write_admission.h).
class WriteTurns {
 public:
  // The window while other senders are active: about one sync and one round trip of work.
  static constexpr size_t kSharedWindow = size_t{1} << 20;
  // The window of a sender alone: as much as raft sends to a follower without an answer.
  static constexpr size_t kWholeWindow = size_t{8} << 20;
  // The light writes of one sender, about 50 small puts, and those of all senders.
  static constexpr size_t kLightOfSender = size_t{64} << 10;
  static constexpr size_t kLightWindow = size_t{4} << 20;

  struct Write {
    uint64_t request = 0;
    std::string_view sender;  // empty: the member
    size_t cost = 0;
    store::LeaseId session;  // the writes of a session keep their order, also if the sender changes
    bool is_urgent = false;  // is light, whatever else its sender has sent
  };
  // The place of a write in a window.
  struct Pass {
    size_t cost = 0;
    std::optional<uint16_t> light_slot;
  };

  // Returns a pass if the write may enter the log now. Otherwise next() returns the write later.
  std::optional<Pass> add(Instant now, const Write& write);
  // Returns the request whose turn has come.
  std::optional<std::pair<uint64_t, Pass>> next(Instant now);
  // Must be called once for each pass, when the write has an outcome.
  void finish(const Pass& pass);
  // Removes the waiting writes with lower numbers, which have ended without a turn.
  void drop_before(uint64_t request);

  // Notes a read, or a write of another member, so that no other sender counts as alone.
  void note_sender(Instant now, std::string_view sender);
  // While the window is closed, only light writes pass.
  void set_closed(bool closed) { closed_ = closed; }

  // True if `sender` has at least the average number of waiting writes.
  bool has_full_share(std::string_view sender) const {
    return queue_.has(sender) && queue_.size_of(sender) * queue_.senders() >= queue_.size();
  }
  size_t waiting() const { return queue_.size(); }
  void measure(Instant now, env::MetricPage& page) const;

 private:
  struct Waiting {
    uint64_t request = 0;
    size_t cost = 0;
    store::LeaseId session;
    Instant since;
  };
  struct WaitingSession {
    std::string sender;  // of its first waiting write
    size_t writes = 0;
  };

  bool window_has_room(Instant now) const;
  // Updates sessions_ for a write that has left the queue.
  void leave_queue(const Waiting& write);

  env::FairQueue<Waiting> queue_;
  std::map<store::LeaseId, WaitingSession> sessions_;
  size_t in_window_ = 0;
  size_t light_ = 0;  // the sum of light_by_slot_
  // By the hash of the sender. A collision only moves a light write into the queue, where a cheap write is next.
  std::vector<uint32_t> light_by_slot_ = std::vector<uint32_t>(4096);
  std::string last_sender_;
  Instant shared_until_;
  bool closed_ = false;
  env::SlowedSenders slowed_;
};

}  // namespace witan::node
