// SharedMap: an ordered map whose copy takes constant time, so that a reader can keep one state over many turns.
//
// The entries are in sorted chunks. Copies share the chunks and the list of chunks; a change first copies the list and
// one chunk if another map shares them. A map and all its copies belong to one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

namespace witan::registry {

// Keys convert to std::string_view, and are ordered by their bytes.
template <class Key, class Value>
class SharedMap {
 public:
  using Item = std::pair<Key, Value>;

 private:
  using Chunk = std::vector<Item>;  // never empty
  using Chunks = std::vector<std::shared_ptr<Chunk>>;

 public:
  // Valid until the next change of its map. A change of a copy has no effect on the iterator.
  class Iterator {
   public:
    using value_type = Item;
    using difference_type = ptrdiff_t;

    const Item& operator*() const { return (**chunk_)[offset_]; }
    const Item* operator->() const { return &**this; }
    Iterator& operator++() {
      if (++offset_ == (*chunk_)->size()) *this = Iterator(chunk_ + 1, 0);
      return *this;
    }
    Iterator operator++(int) { return std::exchange(*this, ++Iterator(*this)); }
    friend bool operator==(const Iterator&, const Iterator&) = default;

    Iterator() = default;

   private:
    friend SharedMap;
    Iterator(const std::shared_ptr<Chunk>* chunk, size_t offset) : chunk_(chunk), offset_(offset) {}

    const std::shared_ptr<Chunk>* chunk_ = nullptr;
    size_t offset_ = 0;
  };

  // Reads the entries with one prefix as they were when the cursor was made.
  class Cursor {
   public:
    size_t size() const { return size_; }  // of the remaining entries
    // Both require that an entry remains.
    const Item& front() const { return *next_; }
    const Item& take() {
      --size_;
      return *next_++;
    }
    // Drops the entries that begin with `prefix`. Requires that `prefix` extends the prefix of the cursor, and that
    // front() begins with `prefix`.
    void skip(std::string_view prefix) {
      const Iterator after = end_of(*chunks_, prefix);
      size_ -= count(std::exchange(next_, after), after);
    }

   private:
    friend SharedMap;
    std::shared_ptr<const Chunks> chunks_;
    Iterator next_;
    size_t size_ = 0;
  };

  SharedMap() = default;
  SharedMap(const SharedMap&) = default;  // also for a move, so that `chunks_` is never null
  SharedMap& operator=(const SharedMap&) = default;

  size_t size() const { return size_; }
  Iterator begin() const { return {chunks_->data(), 0}; }
  Iterator end() const { return {chunks_->data() + chunks_->size(), 0}; }
  Iterator lower_bound(std::string_view key) const {
    return first_not(*chunks_, [key](std::string_view other) { return other < key; });
  }
  Iterator find(std::string_view key) const {
    const Iterator found = lower_bound(key);
    return found != end() && std::string_view(found->first) == key ? found : end();
  }
  Cursor below(std::string_view prefix) const {
    Cursor cursor;
    cursor.chunks_ = chunks_;
    cursor.next_ = lower_bound(prefix);
    cursor.size_ = count(cursor.next_, end_of(*chunks_, prefix));
    return cursor;
  }

  void insert_or_assign(Key key, Value value) {
    auto [index, offset] = position(lower_bound(key));
    if (chunks_->empty()) unshared(chunks_).push_back(std::make_shared<Chunk>());
    if (index == chunks_->size()) offset = (*chunks_)[--index]->size();
    Chunk& chunk = unshared(unshared(chunks_)[index]);
    if (offset < chunk.size() && std::string_view(chunk[offset].first) == std::string_view(key)) {
      chunk[offset].second = std::move(value);
      return;
    }
    chunk.emplace(chunk.begin() + static_cast<ptrdiff_t>(offset), std::move(key), std::move(value));
    ++size_;
    if (chunk.size() < kMaxChunk) return;
    const auto middle = chunk.begin() + kMaxChunk / 2;
    chunks_->insert(chunks_->begin() + static_cast<ptrdiff_t>(index) + 1,
                    std::make_shared<Chunk>(std::move_iterator(middle), std::move_iterator(chunk.end())));
    chunk.erase(middle, chunk.end());
    chunk.shrink_to_fit();
  }

  void erase(std::string_view key) {
    const Iterator found = find(key);
    if (found == end()) return;
    const auto [index, offset] = position(found);
    Chunk& chunk = unshared(unshared(chunks_)[index]);
    chunk.erase(chunk.begin() + static_cast<ptrdiff_t>(offset));
    --size_;
    if (chunk.empty()) {
      chunks_->erase(chunks_->begin() + static_cast<ptrdiff_t>(index));
    } else if (chunk.size() < chunk.capacity() / 4) {
      chunk.shrink_to_fit();
    }
  }

 private:
  static constexpr size_t kMaxChunk = 128;

  template <class T>
  static T& unshared(std::shared_ptr<T>& shared) {
    if (shared.use_count() > 1) shared = std::make_shared<T>(*shared);
    return *shared;
  }

  // `is_before` must hold for the keys up to some key, and for no later key.
  template <class Predicate>
  static Iterator first_not(const Chunks& chunks, Predicate is_before) {
    const auto holds = [&](const Item& item) { return is_before(std::string_view(item.first)); };
    const auto chunk = std::ranges::partition_point(chunks, [&](const auto& one) { return holds(one->back()); });
    const ptrdiff_t offset =
        chunk == chunks.end() ? 0 : std::ranges::partition_point(**chunk, holds) - (*chunk)->begin();
    return {std::to_address(chunk), static_cast<size_t>(offset)};
  }

  static Iterator end_of(const Chunks& chunks, std::string_view prefix) {
    return first_not(chunks, [prefix](std::string_view key) { return key.substr(0, prefix.size()) <= prefix; });
  }

  static size_t count(Iterator from, Iterator to) {
    size_t sum = to.offset_;
    for (const auto* chunk = from.chunk_; chunk != to.chunk_; ++chunk) sum += (*chunk)->size();
    return sum - from.offset_;
  }

  // The number of the chunk, and the offset in the chunk. Both stay valid when shared parts are copied.
  std::pair<size_t, size_t> position(Iterator at) const {
    return {static_cast<size_t>(at.chunk_ - chunks_->data()), at.offset_};
  }

  std::shared_ptr<Chunks> chunks_ = std::make_shared<Chunks>();
  size_t size_ = 0;
};

}  // namespace witan::registry
