// SlicedSort: sorts a vector in slices (core P4a).
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace witan::store {

// Sorts short runs, then merges pairs of runs until one run is left. T must be swappable and default-constructible.
template <class T, class Less>
class SlicedSort {
 public:
  SlicedSort(std::vector<T> items, Less less) : less_(std::move(less)), items_(std::move(items)) {}

  // Moves up to `left` items and subtracts their number from `left`. Returns true when all items are sorted.
  bool step(size_t& left) {
    for (; begin_ < items_.size(); begin_ += kRun) {
      if (left == 0) return false;
      left -= std::min(left, kItemCost * std::min(kRun, items_.size() - begin_));
      std::sort(at(begin_), at(begin_ + kRun), less_);
    }
    for (; width_ < items_.size(); width_ *= 2) {
      merged_.resize(items_.size());
      if (!merge_all(left)) return false;
      std::swap(items_, merged_);
      next_ = 0;
    }
    return true;
  }
  // Requires that step() has returned true.
  std::vector<T> finish() { return std::move(items_); }

 private:
  static constexpr size_t kRun = 256;
  static constexpr size_t kItemCost = 4;  // in the sort of a run

  auto at(size_t i) { return items_.begin() + static_cast<std::ptrdiff_t>(std::min(i, items_.size())); }

  // Merges all pairs of runs of length width_ into merged_.
  bool merge_all(size_t& left) {
    const size_t size = items_.size();
    while (next_ < size) {
      const size_t begin = next_ - next_ % (2 * width_);
      const size_t middle = std::min(begin + width_, size);
      const size_t end = std::min(middle + width_, size);
      if (next_ == begin) {
        first_ = begin;
        second_ = middle;
      }
      for (; next_ < end; ++next_) {
        if (left == 0) return false;
        --left;
        const bool from_second = first_ == middle || (second_ < end && less_(items_[second_], items_[first_]));
        std::swap(merged_[next_], items_[from_second ? second_++ : first_++]);
      }
    }
    return true;
  }

  Less less_;
  std::vector<T> items_;
  std::vector<T> merged_;
  size_t begin_ = 0;     // runs before this item are sorted
  size_t width_ = kRun;  // length of the runs that are merged
  size_t next_ = 0;      // position of the next item in merged_
  size_t first_ = 0;     // next item of the first run
  size_t second_ = 0;    // next item of the second run
};

}  // namespace witan::store
