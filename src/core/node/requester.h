// Requester: shows on any loop whether the client of a write still waits for its answer (core P6). The connection of
// the client reports to a RequesterSource.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/time.h"

namespace witan::node {

// The default never gives up, and stands for the member's own work.
class Requester {
 public:
  Requester() = default;

  // True if the write must not wait any longer, and must not be sent again.
  bool may_have_left() const { return has_given_up(Instant::never()); }
  // True if the write must not be proposed. That includes a write that has waited for a leader after its client had
  // closed its sending side. `leader_since` is View::leader_since.
  bool has_given_up(Instant leader_since) const {
    return has_left() || (state_ != nullptr && state_->input_ended.load(std::memory_order_relaxed) < leader_since);
  }
  // True if the client does not wait for the answer.
  bool has_left() const { return state_ != nullptr && state_->left.load(std::memory_order_relaxed); }

  // See RequesterSource::set_remote().
  std::string_view remote() const { return state_ == nullptr ? std::string_view() : state_->remote; }

 private:
  friend class RequesterSource;

  // The fields guard no other data, so they need no memory order.
  struct State {
    std::atomic<bool> left{false};
    std::atomic<Instant> input_ended{Instant::never()};
    std::string remote;  // constant while requesters exist
  };

  explicit Requester(std::shared_ptr<const State> state) : state_(std::move(state)) {}

  std::shared_ptr<const State> state_;
};

// Belongs to a call or a connection, and to its loop. Allocates nothing before its first use.
class RequesterSource {
 public:
  // TCP shows a closed socket and a closed sending side in the same way. A client such as `nc -N` closes its sending
  // side right after its request, and a client with a timeout closes its socket later than this.
  static constexpr Duration kHalfCloseWithin = milliseconds(100);

  RequesterSource() = default;
  RequesterSource(RequesterSource&&) noexcept = default;
  RequesterSource& operator=(RequesterSource&&) = delete;
  // The client has left.
  ~RequesterSource() {
    if (state_ != nullptr) leave();
  }

  // The requester of a call that has ended.
  static Requester departed() { return RequesterSource().requester(); }

  Requester requester() { return Requester(state()); }
  // Names the client's connection for writes that have no Caller::remote. Call it before requester().
  void set_remote(std::string_view remote) { state()->remote = remote; }
  // The client has closed its sending side at `time`, and may still read.
  void half_close(Instant time) { state()->input_ended.store(time, std::memory_order_relaxed); }
  // The input of the connection has ended at `time`, when the client had waited `waited` for its answer.
  void end_input(Instant time, Duration waited) { waited > kHalfCloseWithin ? leave() : half_close(time); }
  // Later events do not affect the requesters that exist now.
  void detach() { state_.reset(); }

 private:
  void leave() { state()->left.store(true, std::memory_order_relaxed); }
  // Creates the shared state at its first use.
  const std::shared_ptr<Requester::State>& state() {
    if (state_ == nullptr) state_ = std::make_shared<Requester::State>();
    return state_;
  }

  std::shared_ptr<Requester::State> state_;
};

}  // namespace witan::node
