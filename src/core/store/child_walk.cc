#include "core/store/child_walk.h"

#include <algorithm>
#include <utility>

#include "core/store/path.h"
#include "core/store/state.h"

namespace witan::store {
namespace {

// The cost of a seek to the next child, as a number of visited keys.
constexpr size_t kSeekCost = 3;
// The cost of a block from the cache.
constexpr size_t kCachedBlockCost = 8;
// The walk of fewer children takes less time than the rest of a request.
constexpr int64_t kFewestCachedChildren = 128;
constexpr char kAfterSlash = '/' + 1;

}  // namespace

ChildWalk::ChildWalk(State& state, std::string_view path, Revision at, int64_t children)
    : index_(state.index), at_(at), missing_(children), prefix_(path) {
  if (prefix_.back() != '/') prefix_ += '/';
  from_ = prefix_;
  if (children < kFewestCachedChildren) return;
  cache_ = &state.directories.child_cache();
  cache_->open(prefix_, state.revision);
}

bool ChildWalk::step(size_t& left, NameList& names) {
  if (cache_ == nullptr) return walk(left, names);
  while (missing_ > 0 && !from_.empty()) {
    if (left == 0) return false;
    if (segment_.empty()) {
      begin_segment(left, names);
      continue;
    }
    const bool is_complete = walk(left, names);
    if (!is_complete) return false;
    cache_->offer(prefix_, {.from = segment_, .to = to_, .at = at_, .names = names.close_block()});
    segment_.clear();
    from_ = to_;
  }
  return true;
}

void ChildWalk::begin_segment(size_t& left, NameList& names) {
  left -= std::min(left, kCachedBlockCost);
  ChildCache::Found found = cache_->find(prefix_, from_, at_);
  if (!found.names) {
    segment_ = from_;
    to_ = std::move(found.to);
    return;
  }
  names.append(*found.names);
  missing_ -= static_cast<int64_t>(found.names->count);
  from_ = std::move(found.to);
}

// Example: the keys below /a are, in order, /a/x, /a/x-1, /a/x/y, /a/z. Names that sort between "x" and "x/" precede
// the subtree of x. So the subtree of an explicit child follows later, and one seek skips it. An implied child is found
// at its first descendant that existed at `at_` (core T3).
bool ChildWalk::walk(size_t& left, NameList& names) {
  std::string_view last_listed;
  for (Index::Place place = index_.seek(from_, at_); missing_ > 0 && place.found();) {
    const std::string_view key = place.key();
    if (!key.starts_with(prefix_) || (!to_.empty() && key >= to_)) break;
    if (left == 0) {
      from_ = key;
      return false;
    }
    --left;
    place.prefetch();
    const std::string_view child = key.substr(0, key.find('/', prefix_.size()));
    const bool own_key = child.size() == key.size();
    const bool settled = !own_key && (child == last_listed || is_settled(child));
    const bool listed = !settled && child.size() > prefix_.size() && index_.existed(place, at_) && is_znode(key);
    if (listed) {
      names.push_back(child.substr(prefix_.size()));
      last_listed = child;
      --missing_;
    }
    if (cache_ != nullptr && names.is_block_full()) {
      to_.assign(child).push_back(own_key ? '\0' : kAfterSlash);
      break;
    }
    if (own_key || !(settled || listed)) {
      index_.advance(place, at_);
      continue;
    }
    from_.assign(child).push_back(kAfterSlash);
    left -= std::min(left, kSeekCost);
    index_.advance_to(place, from_, at_);
  }
  return true;
}

// Whether all keys below `child` can be skipped, because the key of `child` itself was listed, or because `child` is
// not a znode.
bool ChildWalk::is_settled(std::string_view child) {
  if (child != passing_) {
    passing_ = child;
    const VersionChain* const own = index_.chain_of(child);
    settled_ = !is_znode(child) || (own != nullptr && own->at(at_) != nullptr);
  }
  return settled_;
}

}  // namespace witan::store
