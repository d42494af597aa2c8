// MemoryBudget: the memory that the clients of all APIs of a member may use together, beside the state (core P5).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

namespace witan::env {

class BytesBySender;
class MemoryTurns;

enum class MemoryUse : uint8_t {
  Answers,   // results that are being collected or encoded, and answers in their first second
  Requests,  // large requests that are being received, and writes without an outcome
  Watches,
  Buffers,  // other input and output of connections, and cached answers
};

// Copies refer to the same counts, and may be used on different loops. The limit is not divided among the loops,
// because one answer may need most of the limit.
//
// The limit is the memory that clients have beside a full state. While the state is smaller, the budget borrows a part
// of the state's memory. The limit and this loan are the capacity. Work in progress is bounded by the limit alone,
// because more work at once would not be finished sooner.
class MemoryBudget {
 public:
  // A request or an answer up to this size needs no reservation, so that large ones stop no other request. This is also
  // the low-water mark of a socket, below which a connection does not learn that its output was sent.
  static constexpr size_t kSmall = size_t{64} << 10;

  MemoryBudget() : MemoryBudget(size_t{512} << 20) {}
  explicit MemoryBudget(size_t limit);

  // Allows a loan from the `bytes` that the state may use. Call it before other loops use the budget.
  void borrow_from_state(size_t bytes) const { counts_->state_limit = bytes; }
  // Adjusts the loan to the present memory of the state.
  void on_state_size(size_t bytes) const;

  size_t limit() const { return limit_; }
  size_t capacity() const { return limit_ + counts_->loan.load(std::memory_order_relaxed); }
  // Limits data that is built in one step and copied a few times before it is counted.
  size_t step_limit() const { return capacity() / 8; }
  // Larger work begins with this much, and is refused if the rest is missing later.
  size_t largest_reservation(MemoryUse use = MemoryUse::Answers) const {
    return (use == MemoryUse::Requests ? limit_ : capacity()) / 4;
  }

  size_t used() const { return counts_->total.load(std::memory_order_relaxed); }
  size_t used(MemoryUse use) const { return count_of(use).load(std::memory_order_relaxed); }
  // Whether `bytes` more may be reserved. No use gets the whole budget, so that no use can stop the others.
  bool has_room(MemoryUse use, size_t bytes = 0) const;
  // False if a connection with many unanswered requests must add no more. Room remains for the large requests of
  // others.
  bool welcomes_requests() const { return has_room(MemoryUse::Requests, limit_ / 8); }
  // True if the largest reservation would have to wait, if `uncounted` more are in use.
  bool is_short(size_t uncounted = 0) const { return !has_room(MemoryUse::Buffers, largest_reservation() + uncounted); }
  // The bytes that must be freed so that no reservation waits for long, if `uncounted` more are in use.
  size_t shortage(size_t uncounted) const;
  bool is_full() const { return used() > capacity(); }
  // True if memory without a reservation has exceeded the capacity by far. Connections that grow are then closed.
  bool overflows() const { return used() > capacity() + limit_ / 8; }
  // The number of times that a share has outgrown the budget.
  uint64_t overruns() const { return counts_->overruns.load(std::memory_order_relaxed); }

  // The order of the work that waits for Answers or for Requests.
  MemoryTurns& turns(MemoryUse use) const;
  BytesBySender& watches_by_sender() const;

 private:
  friend class MemoryShare;

  struct Counts {
    std::atomic<size_t> total{0};
    std::array<std::atomic<size_t>, 4> by_use{};
    std::atomic<size_t> loan{0};
    std::atomic<uint64_t> overruns{0};
    size_t state_limit = 0;
  };
  struct CountsWithSenders;
  std::atomic<size_t>& count_of(MemoryUse use) const { return counts_->by_use[static_cast<size_t>(use)]; }

  size_t limit_;
  std::shared_ptr<Counts> counts_;  // points to CountsWithSenders
};

// Bytes of a budget, which the destructor returns. One loop at a time uses a share.
class MemoryShare {
 public:
  explicit MemoryShare(MemoryBudget budget, MemoryUse use = MemoryUse::Buffers)
      : budget_(std::move(budget)), use_(use) {}
  ~MemoryShare() { resize(0); }
  MemoryShare(const MemoryShare&) = delete;
  MemoryShare& operator=(const MemoryShare&) = delete;

  size_t size() const { return size_; }
  // Counts `bytes` instead of size(), in any case. Returns false if the work must be refused: the share has grown, is
  // not small, and the budget is full.
  bool resize(size_t bytes);
  // Like resize(), but keeps a larger reservation.
  bool grow_to(size_t bytes) { return bytes <= size_ || resize(bytes); }
  // Moves the bytes of `other`, which must be a share of the same budget, to this share.
  void take(MemoryShare& other);

 private:
  const MemoryBudget budget_;
  const MemoryUse use_;
  size_t size_ = 0;
};

// Memory that was reserved for work, and that moves with the result from loop to loop. May be null.
using Reservation = std::shared_ptr<MemoryShare>;

}  // namespace witan::env
