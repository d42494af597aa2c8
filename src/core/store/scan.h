// Scan: reads one range in slices.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/store/range_count.h"
#include "core/store/sliced_sort.h"
#include "core/store/state.h"

namespace witan::store {

// Reads a Range at one revision, in any number of steps. Results are in etcd's order, including its special cases:
// filters and explicit orders apply to the whole range before the limit; a target without an order sorts only the first
// limit + 1 keys.
struct Scan {
 public:
  // `at` is the revision to read; the caller has checked that it is readable. `pending` is the batch of the running
  // transaction, or null. The strings of `range` must outlive the scan.
  Scan(const State& state, const Range& range, Revision at, const ChangeBatch* pending);

  // Copies the strings of the range and pins the revision, so that commands may be applied between steps.
  void make_independent(Pins& pins);

  bool step(size_t budget) { return advance(budget); }
  // Like step(), and subtracts the cost from `left`.
  bool advance(size_t& left);
  ReadSize size() const;
  Revision at() const { return at_; }
  RangeResult finish();

 private:
  // Compares by the requested target and order.
  struct Before {
    SortTarget target;
    bool descends;
    bool operator()(const KeyVersion& a, const KeyVersion& b) const;
  };

  bool walk(size_t& left);
  // Completes the count of a range that the walk has not visited to its end.
  bool count(size_t& left);
  // Keeps the number of keys from `begin` to the end of the range for later reads.
  void remember_count(std::string_view begin, int64_t keys) const;
  bool visit(const Blob& key, const Version& version, size_t& left);
  bool passes(const Version& version) const;
  bool sort(size_t& left);
  void keep_first();

  const State& state_;
  Range range_;
  Revision at_;
  // The current revision when the scan began. The result reports this revision, so that a watch from current_ + 1
  // misses no change.
  Revision current_;
  std::string begin_, end_;  // the strings of range_ after make_independent()
  Pin pin_;
  RangeCount counter_;

  bool sorts_ = false;            // the requested order is not the key order
  int64_t collect_ = 0;           // the maximum number of items to collect; negative: no maximum
  std::optional<int64_t> count_;  // set when the count is known
  int64_t walked_ = 0;            // live keys visited
  int64_t found_ = 0;             // items collected, including those taken
  size_t found_bytes_ = 0;        // the memory of the items that found_ counts
  KeyVersion cutoff_;  // the last item that keep_first() has kept; an item behind the cutoff cannot be in the result
  bool more_ = false;
  bool complete_ = false;  // the walk has ended
  bool done_ = false;
  std::string resume_;  // the next step starts at this key if stopped_
  bool stopped_ = false;
  Blob beyond_limit_;  // the key at which the limit has ended the walk; null otherwise
  std::vector<KeyVersion> items_;
  std::optional<SlicedSort<KeyVersion, Before>> sorting_;
};

}  // namespace witan::store
