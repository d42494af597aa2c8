#include "core/store/child_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace witan::store {
namespace {

// A parent or a segment: the node of its container, the headers of its buffers, and its key.
size_t cache_node_bytes(std::string_view key) { return 144 + key.size(); }

size_t cached_name_bytes(const std::optional<NameBlock>& names) { return names ? names->bytes.size() : 0; }

}  // namespace

void ChildCache::open(std::string_view prefix, Revision now) {
  if (const auto found = by_prefix_.find(prefix); found != by_prefix_.end()) {
    parents_.splice(parents_.begin(), parents_, found->second);
    return;
  }
  const bool fits = make_room(2 * cache_node_bytes(prefix), nullptr);
  if (!fits) return;
  parents_.push_front({.prefix = std::string(prefix)});
  Parent& parent = parents_.front();
  by_prefix_.emplace(parent.prefix, parents_.begin());
  account(parent, cache_node_bytes(prefix), 0);
  add_segment(parent, prefix, now);
}

void ChildCache::invalidate(std::string_view path, Revision revision) {
  if (parents_.empty()) return;
  Parent* const parent = parent_at(path.substr(0, path.rfind('/') + 1));
  if (parent == nullptr) return;
  const auto discard_segment_ending_at = [&](Segments::iterator next) {
    Segment& segment = std::prev(next)->second;
    segment.changed = revision;
    set_names(*parent, segment, std::nullopt);
  };
  const auto next = parent->segments.upper_bound(path);
  discard_segment_ending_at(next);
  // An implied child "x" is listed at "x/", and a segment that begins at "x-1" lies between the two positions.
  if (next != parent->segments.end() && next->first.starts_with(path)) {
    discard_segment_ending_at(parent->segments.upper_bound(std::string(path) + '/'));
  }
}

ChildCache::Found ChildCache::find(std::string_view prefix, std::string_view from, Revision at) {
  Found found;
  Parent* const parent = parent_at(prefix);
  if (parent == nullptr) return found;
  const auto next = parent->segments.upper_bound(from);
  const auto segment = std::prev(next);
  if (next != parent->segments.end()) found.to = next->first;
  if (segment->first != from || segment->second.changed > at) return found;
  found.names = segment->second.names;
  merge_backwards(*parent, segment);
  return found;
}

void ChildCache::offer(std::string_view prefix, const Walked& walked) {
  Parent* const parent = parent_at(prefix);
  if (parent == nullptr) return;
  // Other readers may have filled, split or merged the segment between the slices of the walk.
  const auto segment = parent->segments.find(walked.from);
  if (segment == parent->segments.end() || segment->second.names) return;
  const auto next = std::next(segment);
  const std::string_view end = next == parent->segments.end() ? std::string_view() : std::string_view(next->first);
  if (!end.empty() && (walked.to.empty() || walked.to > end)) return;

  const bool fits = make_room(cache_node_bytes(walked.to) + walked.names.bytes.size(), parent);
  if (!fits) return;
  // An outdated walk splits the segment, too. Otherwise a znode that changes during each list would never be cached.
  if (walked.to != end) add_segment(*parent, walked.to, segment->second.changed);
  if (segment->second.changed > walked.at) return;
  set_names(*parent, segment->second, walked.names);
  merge_backwards(*parent, segment);
}

ChildCache::Parent* ChildCache::parent_at(std::string_view prefix) {
  const auto found = by_prefix_.find(prefix);
  return found == by_prefix_.end() ? nullptr : &*found->second;
}

void ChildCache::add_segment(Parent& parent, std::string_view from, Revision changed) {
  parent.segments.emplace(from, Segment{.changed = changed});
  account(parent, cache_node_bytes(from), 0);
}

void ChildCache::set_names(Parent& parent, Segment& segment, std::optional<NameBlock> names) {
  account(parent, cached_name_bytes(names), cached_name_bytes(segment.names));
  segment.names = std::move(names);
}

void ChildCache::merge_backwards(Parent& parent, Segments::iterator segment) {
  if (segment == parent.segments.begin()) return;
  Segment& first = std::prev(segment)->second;
  const Segment& second = segment->second;
  if (!first.names || !second.names) return;
  if (first.names->bytes.size() + second.names->bytes.size() >= NameList::kBlockBytes) return;
  first.names->bytes = Blob(std::string(first.names->bytes.view()).append(second.names->bytes.view()));
  first.names->count += second.names->count;
  first.changed = std::max(first.changed, second.changed);
  account(parent, 0, cache_node_bytes(segment->first));
  parent.segments.erase(segment);
}

bool ChildCache::make_room(size_t bytes, const Parent* spared) {
  while (memory_ + bytes > limit_) {
    if (parents_.empty() || &parents_.back() == spared) return false;
    memory_ -= parents_.back().memory;
    by_prefix_.erase(std::string_view(parents_.back().prefix));
    parents_.pop_back();
  }
  return true;
}

void ChildCache::account(Parent& parent, size_t added, size_t removed) {
  parent.memory = parent.memory + added - removed;
  memory_ = memory_ + added - removed;
}

}  // namespace witan::store
