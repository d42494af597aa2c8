#include "core/store/scan.h"

#include <algorithm>
#include <tuple>

#include "foundation/base/chain.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

// Counts from this number on are kept for the next page. Fewer keys are cheap to count again.
constexpr int64_t kCountWorthKeeping = 256;
// A sorted read with a limit up to this value keeps only the first items. The read selects them whenever it has
// collected 2 * kFewItems items.
constexpr int64_t kFewItems = 1024;

template <class T>
int order_of(const T& a, const T& b) {
  return a < b ? -1 : b < a ? 1 : 0;
}

// Returns 0 for the target Key.
int compare_by(SortTarget target, const Version& a, const Version& b) {
  switch (target) {
    case SortTarget::Key: break;
    case SortTarget::Version: return order_of(a.version, b.version);
    case SortTarget::CreateRevision: return order_of(a.create_revision, b.create_revision);
    case SortTarget::ModRevision: return order_of(a.mod_revision, b.mod_revision);
    case SortTarget::Value: return a.value.view().compare(b.value.view());
  }
  return 0;
}

size_t memory_of_item(const Blob& key, size_t value) {
  constexpr size_t kItemBytes = 64;     // the place in a growing vector, and the encoded numbers
  constexpr size_t kSharedValue = 256;  // two nodes of a Chain
  return kItemBytes + key.size() + (value < Chain::kShareFrom ? value : kSharedValue);
}

}  // namespace

Scan::Scan(const State& state, const Range& range, Revision at, const ChangeBatch* pending)
    : state_(state), range_(range), at_(at), current_(state.revision), counter_(state, range.range, at, pending) {
  const bool filters = range.min_mod != Revision(0) || range.max_mod != Revision(0) ||
                       range.min_create != Revision(0) || range.max_create != Revision(0);
  const bool key_order = range.target == SortTarget::Key && range.order != SortOrder::Descend;
  sorts_ = !key_order;
  // The limit can restrict the collected items only in key order, or if there are no filters and no order. In key order
  // the limit counts the items that pass the filters.
  const bool first_keys_only = range.order == SortOrder::None && !filters;
  collect_ = range.limit > 0 && (key_order || first_keys_only) ? range.limit + (sorts_ ? 1 : 0) : -1;
  if (range.limit == INT64_MAX) collect_ = -1;
  count_ = counter_.result();
  complete_ = range.count_only;
  if (range.count_only && count_) done_ = true;
}

void Scan::make_independent(Pins& pins) {
  begin_ = range_.range.begin;
  end_ = range_.range.end;
  range_.range.begin = begin_;
  range_.range.end = end_;
  pin_ = pins.hold(at_);
}

bool Scan::advance(size_t& left) {
  if (done_) return true;
  if (!complete_) complete_ = walk(left);
  const bool is_read = complete_ && count(left);
  if (!is_read) return false;
  pin_ = Pin();
  done_ = !sorts_ || sort(left);
  return done_;
}

bool Scan::walk(size_t& left) {
  const Index& index = state_.index;
  const std::string_view from = stopped_ ? std::string_view(resume_) : range_.range.begin;
  // The walk ends after the last key that existed, if their number is known.
  if (count_ == walked_) return true;
  for (Index::Place place = index.seek(from, at_); place.found() && range_.range.contains(place.key());
       index.advance(place, at_)) {
    if (left == 0) {
      resume_ = place.key();
      stopped_ = true;
      return false;
    }
    --left;
    if (!range_.range.single) place.prefetch();
    const Version* const version = place.chain().at(at_);
    if (version == nullptr) continue;
    if (!visit(place.key(), *version, left)) {
      beyond_limit_ = place.key();
      return true;
    }
    if (count_ == walked_) break;
  }
  count_ = walked_;
  return true;
}

bool Scan::count(size_t& left) {
  if (!count_) {
    const bool is_counted = counter_.step(left);
    if (!is_counted) return false;
    count_ = counter_.result();
    remember_count(range_.range.begin, *count_);
  }
  if (const Blob next_page = std::exchange(beyond_limit_, Blob()); !next_page.is_null()) {
    const int64_t rest = *count_ - (walked_ - 1);
    if (rest >= kCountWorthKeeping) remember_count(next_page, rest);
  }
  return true;
}

void Scan::remember_count(std::string_view begin, int64_t keys) const {
  // A running transaction can still change the keys of its own revision.
  if (at_ <= state_.revision) state_.known_counts.add({.begin = begin, .end = range_.range.end}, at_, keys);
}

// Returns false if the walk can end.
bool Scan::visit(const Blob& key, const Version& version, size_t& left) {
  ++walked_;
  if (!passes(version)) return true;
  if (cutoff_.version) {
    const int order = compare_by(range_.target, version, *cutoff_.version);
    if (range_.order == SortOrder::Descend ? order < 0 : order > 0) return true;
  }
  if (collect_ < 0 || found_ < collect_) {
    items_.push_back({key, VersionChain::share(&version)});
    ++found_;
    found_bytes_ += memory_of_item(key, range_.keys_only ? 0 : version.value.size());
    if (sorts_ && range_.limit > 0 && range_.limit <= kFewItems && std::ssize(items_) >= 2 * kFewItems) {
      left -= std::min(left, items_.size());
      keep_first();
    }
    return true;
  }
  more_ = true;
  return false;
}

bool Scan::passes(const Version& version) const {
  const auto at_least = [](Revision bound, Revision r) { return bound == Revision(0) || r >= bound; };
  const auto at_most = [](Revision bound, Revision r) { return bound == Revision(0) || r <= bound; };
  return at_least(range_.min_mod, version.mod_revision) && at_most(range_.max_mod, version.mod_revision) &&
         at_least(range_.min_create, version.create_revision) && at_most(range_.max_create, version.create_revision);
}

bool Scan::Before::operator()(const KeyVersion& a, const KeyVersion& b) const {
  const int order =
      target == SortTarget::Key ? a.key.view().compare(b.key.view()) : compare_by(target, *a.version, *b.version);
  if (order != 0) return descends ? order > 0 : order < 0;
  return a.key.view() < b.key.view();
}

// Keeps only the first items in the requested order, up to the limit.
void Scan::keep_first() {
  const auto limit = static_cast<size_t>(range_.limit);
  if (limit >= items_.size()) return;
  const Before before{range_.target, range_.order == SortOrder::Descend};
  std::nth_element(items_.begin(), items_.begin() + static_cast<ptrdiff_t>(limit) - 1, items_.end(), before);
  items_.resize(limit);
  cutoff_ = items_.back();
  more_ = true;
}

bool Scan::sort(size_t& left) {
  if (range_.limit > 0 && range_.limit <= kFewItems) keep_first();
  if (!sorting_) {
    sorting_.emplace(std::move(items_), Before{range_.target, range_.order == SortOrder::Descend});
    items_.clear();
  }
  if (!sorting_->step(left)) return false;
  items_ = sorting_->finish();
  if (range_.limit <= 0 || items_.size() <= static_cast<uint64_t>(range_.limit)) return true;
  items_.resize(static_cast<size_t>(range_.limit));
  more_ = true;
  return true;
}

ReadSize Scan::size() const {
  if (found_ == 0) return {};
  const size_t average = found_bytes_ / static_cast<size_t>(found_);
  const auto memory_of = [&](int64_t items) {
    if (range_.limit <= 0 || items <= range_.limit) return average * static_cast<size_t>(items);
    const bool keeps_all = collect_ < 0 && range_.limit > kFewItems && !done_;
    return average * static_cast<size_t>(range_.limit) +
           (keeps_all ? 2 * sizeof(KeyVersion) * static_cast<size_t>(items) : 0);
  };
  if (complete_) return {memory_of(found_), memory_of(found_)};
  const KeyRangeView& keys = range_.range;
  const auto live = static_cast<int64_t>(state_.index.count_live(keys.begin, keys.end.empty() ? nullptr : &keys.end));
  return {memory_of(found_), memory_of(std::max(found_, found_ * count_.value_or(live) / walked_))};
}

RangeResult Scan::finish() {
  CHECK(done_, "finish() needs a scan that is done");
  // A sorted scan has collected the whole range, and a transaction keeps the results of many scans.
  if (sorts_ && more_) items_.shrink_to_fit();
  return {.items = std::exchange(items_, {}), .count = count_.value_or(walked_), .more = more_, .revision = current_};
}

}  // namespace witan::store
