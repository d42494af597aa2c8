#include "api/zookeeper/watches.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/store/path.h"
#include "core/store/znode_events.h"

namespace witan::api::zookeeper {
namespace {

size_t memory_of_path(std::string_view path) {
  constexpr size_t kTables = 128;  // the entry, the first node of its watchers, and its place in the index
  return kTables + path.size();
}

size_t count_of(WatchKinds kinds) { return static_cast<size_t>(std::popcount(static_cast<unsigned>(kinds))); }

// Visits the ranges of the znodes whose changes can fire watches of `kinds` on `path`.
template <class Visit>
void visit_watched_ranges(std::string_view path, WatchKinds kinds, Visit&& visit) {
  visit(store::KeyRange::single(path));
  if (kinds == kDataWatch) return;
  const std::string parent(path == "/" ? "" : path);
  visit(store::KeyRange{parent + '/', parent + '0'});  // '0' follows '/'
}

}  // namespace

void Watches::add(uint32_t connection, std::string_view path, WatchKinds kinds) {
  if (kinds == kNoWatch) return;
  const auto known = index_.find(path);
  Slot slot = 0;
  if (known != index_.end()) {
    slot = known->second;
  } else {
    if (free_.empty()) {
      slot = static_cast<Slot>(entries_.size());
      entries_.emplace_back();
    } else {
      slot = free_.back();
      free_.pop_back();
    }
    entries_[slot].path = path;
    index_.emplace(entries_[slot].path, slot);
    set_path_bytes(path_bytes_ + memory_of_path(path));
  }
  // Many clients often set the same watch, which the sink needs only once.
  const auto& others = entries_[slot].watchers;
  if (others.empty() || (others.begin()->second & kinds) != kinds) {
    visit_watched_ranges(path, kinds, [this](const store::KeyRange& range) { sink_.on_watch_added(range); });
  }
  WatchKinds& held = entries_[slot].watchers[connection];
  if (held == kNoWatch) {
    connections_[connection].insert(slot);
    memory_[connection] += memory_of_path(path);
  }
  const auto fresh = static_cast<WatchKinds>(kinds & ~static_cast<unsigned>(held));
  watches_ += count_of(fresh);
  if ((fresh & kRecursiveWatch) != 0) ++recursive_;
  held = held | kinds;
}

WatchKinds Watches::at(uint32_t connection, std::string_view path) const {
  const auto slot = index_.find(path);
  if (slot == index_.end()) return kNoWatch;
  const auto& watchers = entries_[slot->second].watchers;
  const auto held = watchers.find(connection);
  return held == watchers.end() ? kNoWatch : held->second;
}

void Watches::remove(uint32_t connection, std::string_view path, WatchKinds kinds) {
  const auto slot = index_.find(path);
  if (slot != index_.end()) remove_from(slot->second, connection, kinds);
}

void Watches::remove_all(uint32_t connection) {
  const auto found = connections_.find(connection);
  if (found == connections_.end()) return;
  const auto slots = std::move(found->second);
  connections_.erase(found);
  memory_.erase(connection);
  for (const Slot slot : slots) remove_from(slot, connection, kAllWatches);
}

// Removes watches of a connection from a path. The path is removed from the connection's set with its last watch there,
// and from the index with its last watcher.
void Watches::remove_from(Slot slot, uint32_t connection, WatchKinds kinds) {
  Entry& entry = entries_[slot];
  const auto held = entry.watchers.find(connection);
  if (held == entry.watchers.end()) return;
  const WatchKinds taken = held->second & kinds;
  watches_ -= count_of(taken);
  if ((taken & kRecursiveWatch) != 0) --recursive_;
  held->second = static_cast<WatchKinds>(held->second & ~static_cast<unsigned>(kinds));
  if (held->second != kNoWatch) return;
  entry.watchers.erase(held);
  const auto mine = connections_.find(connection);
  if (mine != connections_.end()) {
    mine->second.erase(slot);
    memory_[connection] -= memory_of_path(entry.path);
    if (mine->second.empty()) {
      connections_.erase(mine);
      memory_.erase(connection);
    }
  }
  if (entry.watchers.empty()) erase_path(slot);
}

// The share changes in large units, so that most paths do not write the counts that all loops share.
void Watches::set_path_bytes(size_t bytes) {
  constexpr size_t kUnit = size_t{8} << 10;
  path_bytes_ = bytes;
  share_.resize(bytes / kUnit * kUnit);
}

void Watches::erase_path(Slot slot) {
  set_path_bytes(path_bytes_ - memory_of_path(entries_[slot].path));
  index_.erase(entries_[slot].path);
  std::string().swap(entries_[slot].path);
  free_.push_back(slot);
}

// ---- changes ------------------------------------------------------------------------------------

void Watches::on_changes(std::span<const store::ChangeBatchPtr> batches) {
  for (const store::ChangeBatchPtr& batch : batches) {
    if (index_.empty()) return;
    store::for_each_znode_event(*batch, [&](const store::ZnodeEvent& event) { on_event(event, batch->revision); });
  }
}

void Watches::on_event(const store::ZnodeEvent& event, store::Revision revision) {
  const std::string_view path = event.path;
  notified_.clear();
  switch (event.type) {
    case store::ZnodeEvent::Type::Changed:
      return fire({EventType::NodeDataChanged, path, revision, event.acl}, kDataTable, false);
    case store::ZnodeEvent::Type::Created:
      fire({EventType::NodeCreated, path, revision, event.acl}, kDataTable, false);
      break;
    case store::ZnodeEvent::Type::Deleted:
      fire({EventType::NodeDeleted, path, revision, event.acl}, kDataTable, false);
      // A connection with data and child watches on the znode receives NodeDeleted only once.
      notified_ = found_;
      fire({EventType::NodeDeleted, path, revision, event.acl}, kChildTable, true);
      break;
  }
  if (path == "/") return;
  fire({EventType::NodeChildrenChanged, store::parent_of(path), revision, event.parent_acl}, kChildTable, false);
}

void Watches::fire(const WatchEvent& event, WatchKinds table, bool skip_notified) {
  found_.clear();
  collect(event.path, table);
  if ((table & kRecursiveWatch) != 0 && recursive_ > 0) collect_above(event.path);
  if (skip_notified) std::erase_if(found_, [&](uint32_t id) { return std::ranges::binary_search(notified_, id); });
  if (!found_.empty()) sink_.on_event(event, found_);
}

// Collects the watchers of `path` in found_. One-shot watches are removed before the event is delivered, even if the
// event is then suppressed for the connection.
void Watches::collect(std::string_view path, WatchKinds table) {
  const auto at = index_.find(path);
  if (at == index_.end()) return;
  const Slot slot = at->second;
  const WatchKinds once = table & (kDataWatch | kChildWatch);
  std::vector<uint32_t> spent;
  for (const auto& [connection, kinds] : entries_[slot].watchers) {
    if ((kinds & table) == kNoWatch) continue;
    found_.push_back(connection);
    if ((kinds & once) != kNoWatch) spent.push_back(connection);
  }
  for (const uint32_t connection : spent) remove_from(slot, connection, once);
}

void Watches::collect_above(std::string_view path) {
  const size_t exact = found_.size();
  while (path != "/") {
    path = store::parent_of(path);
    const auto at = index_.find(path);
    if (at == index_.end()) continue;
    for (const auto& [connection, kinds] : entries_[at->second].watchers) {
      if ((kinds & kRecursiveWatch) != kNoWatch) found_.push_back(connection);
    }
  }
  if (found_.size() == exact) return;
  std::ranges::sort(found_);
  found_.erase(std::unique(found_.begin(), found_.end()), found_.end());
}

// ---- listings -----------------------------------------------------------------------------------

void Watches::list_ranges(Function<void(const store::KeyRange&)>& visit) const {
  for (const Entry& entry : entries_) {
    WatchKinds all = kNoWatch;
    for (const auto& [connection, kinds] : entry.watchers) all = all | kinds;
    if (all != kNoWatch) visit_watched_ranges(entry.path, all, visit);
  }
}

size_t Watches::paths_of(uint32_t connection) const {
  const auto found = connections_.find(connection);
  return found == connections_.end() ? 0 : found->second.size();
}

size_t Watches::memory_of(uint32_t connection) const {
  const auto found = memory_.find(connection);
  return found == memory_.end() ? 0 : found->second;
}

std::vector<uint32_t> Watches::connections() const {
  std::vector<uint32_t> out;
  for (const auto& [connection, slots] : connections_) out.push_back(connection);
  std::ranges::sort(out);
  return out;
}

std::vector<std::string_view> Watches::listing(uint32_t connection, WatchKinds kinds) const {
  std::vector<std::string_view> out;
  const auto found = connections_.find(connection);
  if (found == connections_.end()) return out;
  for (const Slot slot : found->second) {
    const Entry& entry = entries_[slot];
    const auto watcher = entry.watchers.find(connection);
    if (watcher != entry.watchers.end() && (watcher->second & kinds) != kNoWatch) out.push_back(entry.path);
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace witan::api::zookeeper
