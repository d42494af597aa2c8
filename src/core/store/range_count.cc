#include "core/store/range_count.h"

#include <string_view>

#include "core/store/state.h"

namespace witan::store {
namespace {

// One entry for each list that is being read in pages.
constexpr size_t kKnownCounts = 128;
constexpr size_t kLongestKnownBound = 512;
// The limits of the constructor, which together take less than a slice.
constexpr size_t kCountKeys = 256;
constexpr size_t kCountChanges = 4096;

int64_t growth(const ChangeBatch& batch, const KeyRange& range) {
  int64_t sum = 0;
  for (const Change& change : batch.changes) {
    const int step = (change.after ? 1 : 0) - (change.before ? 1 : 0);
    if (step != 0 && range.contains(change.key)) sum += step;
  }
  return sum;
}

// An empty `end` means no upper bound.
int64_t live_between(const Index& index, std::string_view begin, std::string_view end) {
  return static_cast<int64_t>(index.count_live(begin, end.empty() ? nullptr : &end));
}

}  // namespace

void KnownCounts::add(const KeyRangeView& range, Revision at, int64_t count) {
  if (range.begin.size() > kLongestKnownBound || range.end.size() > kLongestKnownBound) return;
  if (next_ == entries_.size()) entries_.emplace_back();
  Entry& entry = entries_[next_];
  entry.range.begin = range.begin;
  entry.range.end = range.end;
  entry.at = at;
  entry.count = count;
  next_ = (next_ + 1) % kKnownCounts;
}

KnownCounts::Nearest KnownCounts::nearest(const KeyRangeView& range, Revision at) const {
  Nearest found;
  for (const Entry& entry : entries_) {
    if (entry.at != at || entry.range.end != range.end) continue;
    const std::string& begin = entry.range.begin;
    if (begin < range.begin) {
      if (found.before == nullptr || begin > found.before->range.begin) found.before = &entry;
    } else if (found.at_or_after == nullptr || begin < found.at_or_after->range.begin) {
      found.at_or_after = &entry;
    }
  }
  return found;
}

RangeCount::RangeCount(const State& state, const KeyRangeView& range, Revision at, const ChangeBatch* pending)
    : state_(state), at_(at) {
  if (range.single) {
    const VersionChain* const chain = state.index.chain_of(range.begin);
    count_ = chain != nullptr && chain->at(at) != nullptr ? 1 : 0;
    return;
  }
  if (!range.contains(range.begin)) return;  // the range is empty
  if (state.index.has_same_keys_as(at)) {
    count_ = live_between(state.index, range.begin, range.end);
    return;
  }
  rest_ = KeyRange{std::string(range.begin), std::string(range.end)};
  use_known_count(range);
  size_t left = kCountKeys;
  const bool is_complete = step(left);
  if (!is_complete) use_history(pending);
}

void RangeCount::use_known_count(const KeyRangeView& range) {
  const auto [before, after] = state_.known_counts.nearest(range, at_);
  if (after != nullptr) {
    count_ = after->count;
    if (after->range.begin == range.begin) return rest_.reset();
    rest_->end = after->range.begin;
  }
  // Other members may have served the pages in between.
  if (before == nullptr) return;
  const Index& index = state_.index;
  if (live_between(index, before->range.begin, range.begin) >= live_between(index, range.begin, rest_->end)) return;
  count_ = before->count;
  sign_ = -1;
  rest_ = KeyRange{before->range.begin, std::string(range.begin)};
}

// Reverts the changes of later revisions: created keys did not exist at at_, deleted keys did.
void RangeCount::use_history(const ChangeBatch* pending) {
  int64_t keys = live_between(state_.index, rest_->begin, rest_->end);
  if (pending != nullptr && pending->revision > at_) keys -= growth(*pending, *rest_);
  size_t changes = 0;
  for (Revision revision = state_.revision; revision > at_; revision = state_.history.previous(revision)) {
    const ChangeBatch& batch = *state_.history.at(revision).batch;
    changes += batch.changes.size() + 1;
    if (changes > kCountChanges) return;
    keys -= growth(batch, *rest_);
  }
  count_ += sign_ * keys;
  rest_.reset();
}

bool RangeCount::step(size_t& left) {
  if (!rest_) return true;
  const Index::Counted counted = state_.index.count_at(*rest_, at_, left);
  count_ += sign_ * static_cast<int64_t>(counted.keys);
  if (counted.resume == nullptr) {
    rest_.reset();
    return true;
  }
  rest_->begin = counted.resume->view();
  return false;
}

}  // namespace witan::store
