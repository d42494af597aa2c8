// Chain: bytes that wait to be sent. Small pieces are copied together; large ones stay shared with their Blob, so that
// no value is copied between store and socket (core S6).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/blob.h"

namespace witan {

// A sequence of bytes, stored as owned strings and slices of Blobs. Bytes are appended at the end and consumed at the
// front.
class Chain {
 public:
  // Slices of a Blob below this size are copied, because an iovec and a reference would cost more than the copy.
  static constexpr size_t kShareFrom = 512;

  Chain() = default;
  explicit Chain(std::string_view bytes) { append(bytes); }
  explicit Chain(const Blob& bytes) { append(bytes); }
  Chain(Chain&&) = default;
  Chain& operator=(Chain&&) = default;

  void append(std::string_view bytes);
  // `slice` must lie within `owner`.
  void append(const Blob& owner, std::string_view slice);
  void append(const Blob& whole) { append(whole, whole.view()); }
  // Moves all bytes of `other` to the end of this chain. Slices of Blobs stay shared.
  void append(Chain&& other);

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // The bytes that belong to Blobs. Visits all pieces.
  size_t shared_size() const;

  // Sets `out` to the first pieces, at most `limit`, and consumes nothing. The views are valid until the chain changes.
  void peek(std::vector<std::string_view>& out, size_t limit) const;
  // Drops `n` bytes from the front. Requires n <= size().
  void consume(size_t n);
  // Moves the first `n` bytes to the end of `to`. Slices of Blobs stay shared. Requires n <= size().
  void move_front(size_t n, Chain& to);
  void clear();
  std::string flatten() const;

 private:
  struct Node {
    std::string own;  // the bytes, when owner is null
    Blob owner;
    std::string_view slice;
    std::string_view bytes() const { return owner.is_null() ? std::string_view(own) : slice; }
  };
  void drop_first();  // releases the first live node; erases released nodes from time to time

  // A ring buffer would avoid moving nodes, but a chain has at most a few dozen nodes and is usually drained
  // completely.
  std::vector<Node> nodes_;
  size_t first_ = 0;   // index of the first live node
  size_t offset_ = 0;  // consumed bytes of the first live node
  size_t size_ = 0;
};

}  // namespace witan
