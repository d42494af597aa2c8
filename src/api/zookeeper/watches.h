// Watches: the watch tables of one API loop, path -> connections. As in ZooKeeper, there is one table for data and one
// for children.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include "api/zookeeper/codes.h"
#include "core/store/acl.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/chain.h"
#include "foundation/base/function.h"
#include "foundation/env/memory_budget.h"

namespace witan::api::zookeeper {

// Kinds of watches; a connection can have several of them on one path. Data and child watches are removed when they
// fire.
enum WatchKinds : uint8_t {
  kNoWatch = 0,
  kDataWatch = 1,
  kChildWatch = 2,
  kPersistentWatch = 4,  // in both tables
  kRecursiveWatch = 8,   // in the data table; also fires for all descendants
};
constexpr WatchKinds operator|(WatchKinds a, WatchKinds b) {
  return static_cast<WatchKinds>(static_cast<unsigned>(a) | static_cast<unsigned>(b));
}
constexpr WatchKinds operator&(WatchKinds a, WatchKinds b) {
  return static_cast<WatchKinds>(static_cast<unsigned>(a) & static_cast<unsigned>(b));
}
inline constexpr WatchKinds kAllWatches = kDataWatch | kChildWatch | kPersistentWatch | kRecursiveWatch;

struct WatchEvent {
  EventType type = EventType::NodeCreated;
  std::string_view path;  // the store's path
  store::Revision revision;
  std::string_view acl;  // of the znode at `path` (core/store/acl.h)
};

// The part of the znode that an event shows.
constexpr store::ZnodePart part_of(EventType type) {
  if (type == EventType::NodeChildrenChanged) return store::ZnodePart::Children;
  return type == EventType::NodeDataChanged ? store::ZnodePart::Data : store::ZnodePart::Existence;
}

class WatchSink {
 public:
  virtual ~WatchSink() = default;
  // Notifies each of `connections`, in their order. The implementation may add and remove watches.
  virtual void on_event(const WatchEvent& event, std::span<const uint32_t> connections) = 0;
  // `paths` includes every znode whose change can fire the watch.
  virtual void on_watch_added(const store::KeyRange& /*paths*/) {}
};

// Kinds of watches in each table.
inline constexpr WatchKinds kDataTable = kDataWatch | kPersistentWatch | kRecursiveWatch;
inline constexpr WatchKinds kChildTable = kChildWatch | kPersistentWatch;

class Watches {
 public:
  // The memory that a connection adds to a watched path: its place among the watchers, and a slot in its own set.
  static constexpr size_t kBytesOfWatcher = 24;

  // Counts each watched path once in `budget`. The connections count their kBytesOfWatcher.
  Watches(WatchSink& sink, const env::MemoryBudget& budget) : sink_(sink), share_(budget, env::MemoryUse::Watches) {}

  void add(uint32_t connection, std::string_view path, WatchKinds kinds);
  WatchKinds at(uint32_t connection, std::string_view path) const;
  void remove(uint32_t connection, std::string_view path, WatchKinds kinds);
  void remove_all(uint32_t connection);

  void on_changes(std::span<const store::ChangeBatchPtr> batches);
  void on_event(const store::ZnodeEvent& event, store::Revision revision);

  // ---- counts and listings
  bool watching(uint32_t connection) const { return connections_.contains(connection); }
  size_t paths_of(uint32_t connection) const;
  // The memory of the paths that a connection watches, which other connections may watch, too.
  size_t memory_of(uint32_t connection) const;
  std::vector<uint32_t> connections() const;  // connections with at least one watch, sorted
  // Paths on which the connection has a watch of one of `kinds`, sorted.
  std::vector<std::string_view> listing(uint32_t connection, WatchKinds kinds = kAllWatches) const;
  // Visits ranges that include every znode whose change can fire a watch.
  void list_ranges(Function<void(const store::KeyRange&)>& visit) const;
  size_t watches() const { return watches_; }
  size_t paths() const { return index_.size(); }

 private:
  using Slot = uint32_t;
  struct Entry {
    std::string path;
    absl::btree_map<uint32_t, WatchKinds> watchers;  // never kNoWatch
  };

  void fire(const WatchEvent& event, WatchKinds table, bool skip_notified);
  void collect(std::string_view path, WatchKinds table);
  void collect_above(std::string_view path);
  void remove_from(Slot slot, uint32_t connection, WatchKinds kinds);
  void erase_path(Slot slot);
  void set_path_bytes(size_t bytes);

  WatchSink& sink_;
  size_t path_bytes_ = 0;
  env::MemoryShare share_;     // path_bytes_, rounded down
  std::deque<Entry> entries_;  // by slot; a deque, because index_ points into the entries
  std::vector<Slot> free_;
  absl::flat_hash_map<std::string_view, Slot> index_;  // by path
  absl::flat_hash_map<uint32_t, absl::btree_set<Slot>> connections_;
  absl::flat_hash_map<uint32_t, size_t> memory_;  // has the keys of connections_
  size_t watches_ = 0;
  size_t recursive_ = 0;
  std::vector<uint32_t> found_;     // connections that receive the current event
  std::vector<uint32_t> notified_;  // connections that have already received the current NodeDeleted
};

}  // namespace witan::api::zookeeper
