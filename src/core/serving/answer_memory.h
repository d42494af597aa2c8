// AnswerMemory: the memory that the answers of all APIs of a member may use together (core P5).
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace witan::api {

// Copies refer to the same count, and may be used on different loops. The limit is not divided among the loops, because
// one answer may need most of the limit.
class AnswerMemory {
 public:
  // An answer up to this size is never refused, so that large answers stop no other request. This is also the low-water
  // mark of a socket, below which a connection does not learn that its output was sent.
  static constexpr size_t kSmall = size_t{64} << 10;

  AnswerMemory() = default;
  explicit AnswerMemory(size_t limit) : limit_(limit) {}

  size_t limit() const { return limit_; }
  // Limits data that is built in one step and copied a few times before it is counted.
  size_t step_limit() const { return limit_ / 8; }

 private:
  friend class AnswerShare;
  size_t limit_ = size_t{512} << 20;
  std::shared_ptr<std::atomic<size_t>> used_ = std::make_shared<std::atomic<size_t>>(0);
};

// The bytes of one answer, or of the unsent answers of one connection. The destructor returns the bytes.
class AnswerShare {
 public:
  explicit AnswerShare(AnswerMemory memory) : memory_(std::move(memory)) {}
  ~AnswerShare() { resize(0); }
  AnswerShare(const AnswerShare&) = delete;
  AnswerShare& operator=(const AnswerShare&) = delete;

  size_t size() const { return size_; }
  // Counts `bytes` instead of size(). Returns false if the answer must be refused: the answer is not small, and all
  // answers exceed the limit.
  bool resize(size_t bytes) {
    const size_t change = bytes - std::exchange(size_, bytes);  // wraps around for a smaller size
    return (*memory_.used_ += change) <= memory_.limit_ || bytes <= AnswerMemory::kSmall;
  }
  // Moves the bytes of `other`, which must be a share of the same memory, to this share.
  void take(AnswerShare& other) { size_ += std::exchange(other.size_, 0); }
  // Returns the bytes that a connection has sent.
  void keep_unsent(size_t unsent) {
    const size_t kept = unsent > AnswerMemory::kSmall ? unsent : 0;
    if (kept < size_) resize(kept);
  }

 private:
  const AnswerMemory memory_;
  size_t size_ = 0;
};

}  // namespace witan::api
