// LeaseHolder: grants one lease, keeps it alive and records its history.
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>

#include "foundation/base/function.h"
#include "simulation/sim/channel.h"
#include "simulation/sim/history.h"

namespace witan::sim {

class LeaseHolder {
 public:
  LeaseHolder(Channel& channel, Scheduler& scheduler, History& history)
      : channel_(channel), scheduler_(scheduler), history_(history) {}

  // Grants the lease and keeps it alive. `done` gets false if the outcome is unknown; the lease is then abandoned.
  void grant(int64_t id, int64_t ttl_s, Function<void(bool)> done);
  // Stops the renewals.
  void abandon();
  // Revokes the lease and stops the renewals.
  void revoke(Function<void()> done);
  bool has() const { return lease_ != nullptr; }
  int64_t id() const { return lease_ == nullptr ? 0 : lease_->id; }
  // Until this instant the lease certainly exists, whatever the drift of the members' clocks.
  Instant surely_until() const;

 private:
  void connect();
  void renew_later();
  void on_reply(std::string_view bytes);

  Channel& channel_;
  Scheduler& scheduler_;
  History& history_;
  verify::LeaseHistory* lease_ = nullptr;
  Channel::StreamKey stream_ = 0;
  std::deque<size_t> waiting_;  // unacknowledged renewals on this stream, as positions in the history
  Instant last_promise_{0};     // when the last acknowledged renewal was sent
  uint64_t life_ = 0;
  bool lost_ = false;
};

}  // namespace witan::sim
