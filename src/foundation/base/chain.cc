#include "foundation/base/chain.h"

#include <utility>

#include "foundation/base/check.h"

namespace witan {
namespace {

// An owned string of at least this size is moved to the other chain instead of being copied.
constexpr size_t kMoveFrom = 2048;
// An owned run of at least this size is not added to: growing it would copy it.
constexpr size_t kLongRun = size_t{64} << 10;
// A chain of more pieces is added to instead of being moved piece by piece.
constexpr size_t kManyPieces = 64;

}  // namespace

void Chain::append(std::string_view bytes) {
  if (bytes.empty()) return;
  const bool fits = first_ < nodes_.size() && nodes_.back().owner.is_null() && nodes_.back().own.size() < kLongRun;
  if (!fits) nodes_.emplace_back();
  nodes_.back().own.append(bytes);
  size_ += bytes.size();
}

void Chain::append(const Blob& owner, std::string_view slice) {
  if (slice.size() < kShareFrom) return append(slice);
  nodes_.push_back(Node{.own = {}, .owner = owner, .slice = slice});
  size_ += slice.size();
}

void Chain::append(Chain&& other) {
  if (other.empty()) return;
  if (empty()) {
    *this = std::exchange(other, Chain());
    return;
  }
  Node& head = other.nodes_[other.first_];
  if (size_ < kMoveFrom && other.nodes_.size() > kManyPieces && other.offset_ == 0 && head.owner.is_null()) {
    head.own.insert(0, flatten());
    other.size_ += size_;
    *this = std::exchange(other, Chain());
    return;
  }
  for (size_t i = other.first_; i < other.nodes_.size(); ++i) {
    Node& node = other.nodes_[i];
    const size_t skip = i == other.first_ ? other.offset_ : 0;
    if (skip == 0 && node.bytes().size() >= (node.owner.is_null() ? kMoveFrom : kShareFrom)) {
      size_ += node.bytes().size();
      nodes_.push_back(std::move(node));
    } else if (!node.owner.is_null()) {
      append(node.owner, node.slice.substr(skip));
    } else {
      append(std::string_view(node.own).substr(skip));
    }
  }
  other.clear();
}

void Chain::peek(std::vector<std::string_view>& out, size_t limit) const {
  out.clear();
  for (size_t i = first_; i < nodes_.size() && out.size() < limit; ++i) {
    out.push_back(nodes_[i].bytes().substr(i == first_ ? offset_ : 0));
  }
}

void Chain::consume(size_t n) {
  CHECK(n <= size_, "consuming {} of {} bytes", n, size_);
  size_ -= n;
  if (size_ == 0) return clear();
  while (n > 0) {
    const size_t left = nodes_[first_].bytes().size() - offset_;
    if (n < left) {
      offset_ += n;
      return;
    }
    n -= left;
    drop_first();
  }
}

void Chain::drop_first() {
  const Node released = std::exchange(nodes_[first_], Node{});  // an assignment would keep the buffer of the string
  ++first_;
  offset_ = 0;
  // A chain that is filled as fast as it is drained never becomes empty, so its released nodes are erased here.
  constexpr size_t kDead = 64;
  if (first_ >= kDead && first_ * 2 >= nodes_.size()) {
    nodes_.erase(nodes_.begin(), nodes_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }
}

void Chain::move_front(size_t n, Chain& to) {
  CHECK(n <= size_, "moving {} of {} bytes", n, size_);
  while (n > 0) {
    const Node& node = nodes_[first_];
    const std::string_view piece = node.bytes().substr(offset_, n);
    if (node.owner.is_null()) {
      to.append(piece);
    } else {
      to.append(node.owner, piece);
    }
    n -= piece.size();
    consume(piece.size());
  }
}

void Chain::clear() {
  // A buffer of ordinary size is kept for the next use, so that a steady load allocates nothing.
  constexpr size_t kKeep = size_t{64} << 10;
  if (nodes_.size() == 1 && nodes_[0].owner.is_null() && nodes_[0].own.capacity() <= kKeep) {
    nodes_[0].own.clear();
  } else {
    nodes_.clear();
  }
  first_ = 0;
  offset_ = 0;
  size_ = 0;
}

size_t Chain::shared_size() const {
  size_t bytes = 0;
  for (size_t i = first_; i < nodes_.size(); ++i) {
    if (!nodes_[i].owner.is_null()) bytes += nodes_[i].slice.size() - (i == first_ ? offset_ : 0);
  }
  return bytes;
}

std::string Chain::flatten() const {
  std::string out;
  out.reserve(size_);
  for (size_t i = first_; i < nodes_.size(); ++i) out.append(nodes_[i].bytes().substr(i == first_ ? offset_ : 0));
  return out;
}

}  // namespace witan
