#include "api/zookeeper/watch_restore.h"

#include <optional>

#include "core/store/path.h"
#include "core/store/znode_events.h"
#include "foundation/base/planted.h"

namespace witan::api::zookeeper {
namespace {

// Znodes are compared in the turn in which their watches are set, so they must be read at once.
constexpr size_t kReadsAtOnce = node::Client::kZnodesAtOnce;
constexpr size_t kBatchesAtOnce = 1000;

EventType event_type(store::ZnodeEvent::Type type) {
  switch (type) {
    case store::ZnodeEvent::Type::Created: return EventType::NodeCreated;
    case store::ZnodeEvent::Type::Deleted: return EventType::NodeDeleted;
    case store::ZnodeEvent::Type::Changed: break;
  }
  return EventType::NodeDataChanged;
}

// The znode at `path` and all znodes below it.
void add_subtree(const std::string& path, std::vector<store::KeyRange>& ranges) {
  const std::string below = path == "/" ? path : path + "/";
  ranges.push_back(store::KeyRange::single(path));
  ranges.push_back({.begin = below, .end = below.substr(0, below.size() - 1) + '0'});  // '/' + 1
}

}  // namespace

WatchRestore::WatchRestore(const SetWatchesRequest& request, const Root& root, const Identities& identities)
    : root_(root), identities_(identities), seen_(request.relative_zxid), next_(seen_ + 1) {
  add_items(request.data, Kind::Data);
  add_items(request.exist, Kind::Exist);
  add_items(request.child, Kind::Child);
  std::string scratch;
  for (const std::string_view path : request.persistent) persistent_.emplace(root_.to_store(path, scratch));
  for (const std::string_view path : request.persistent_recursive) recursive_.emplace(root_.to_store(path, scratch));
}

void WatchRestore::add_items(const PathList& paths, Kind kind) {
  std::string scratch;
  for (const std::string_view path : paths) {
    items_.push_back({.kind = kind, .path = std::string(root_.to_store(path, scratch))});
  }
}

WatchRestore::Output WatchRestore::begin(store::Revision now) {
  Output out;
  const bool missed = seen_ > store::Revision(0) && seen_ < now;
  needs_history_ = missed && !(persistent_.empty() && recursive_.empty());
  if (!needs_history_) add_persistent(out);
  return out;
}

// ---- persistent watches -------------------------------------------------------------------------

node::HistoryRequest WatchRestore::history_request() const {
  node::HistoryRequest request{.ranges = {}, .from = next_, .max_batches = kBatchesAtOnce};
  for (const std::string& path : persistent_) add_subtree(path, request.ranges);
  for (const std::string& path : recursive_) add_subtree(path, request.ranges);
  return request;
}

WatchRestore::Output WatchRestore::on_history(const node::History& history) {
  Output out;
  if (!history.was_compacted) {
    for (const store::ChangeBatchPtr& batch : history.batches) {
      store::for_each_znode_event(*batch,
                                  [&](const store::ZnodeEvent& event) { add_missed(event, batch->revision, out); });
    }
    next_ = history.through + 1;
  }
  needs_history_ = !history.was_compacted && !history.caught_up;
  if (!needs_history_) add_persistent(out);
  return out;
}

bool WatchRestore::has_recursive(std::string_view path) const {
  if (recursive_.empty()) return false;
  while (!recursive_.contains(path)) {
    if (path == "/") return false;
    path = store::parent_of(path);
  }
  return true;
}

void WatchRestore::add_missed(const store::ZnodeEvent& event, store::Revision revision, Output& out) {
  const std::string_view path = event.path;
  const EventType type = event_type(event.type);
  if ((persistent_.contains(path) || has_recursive(path)) && identities_.may_see(path, part_of(type), event.acl)) {
    add_event(type, path, revision.value, out);
  }
  if (type == EventType::NodeDataChanged || path == "/") return;
  const std::string_view parent = store::parent_of(path);
  if (persistent_.contains(parent) && identities_.may_see(parent, store::ZnodePart::Children, event.parent_acl)) {
    add_event(EventType::NodeChildrenChanged, parent, revision.value, out);
  }
}

void WatchRestore::add_event(EventType type, std::string_view path, int64_t zxid, Output& out) {
  const auto client_path = root_.to_client(path);
  if (!client_path) return;
  if (zxid != kNoChange) sent_.emplace(static_cast<int32_t>(type), path);
  out.events.push_back({.type = type, .path = *client_path, .zxid = zxid});
}

void WatchRestore::add_persistent(Output& out) {
  for (const std::string& path : persistent_) out.watches.push_back({.path = path, .kinds = kPersistentWatch});
  for (const std::string& path : recursive_) out.watches.push_back({.path = path, .kinds = kRecursiveWatch});
}

// ---- one-shot watches ---------------------------------------------------------------------------

store::ZnodeReads WatchRestore::next_reads() const {
  store::ZnodeReads reads;
  for (size_t i = restored_; i < items_.size() && reads.reads.size() < kReadsAtOnce; ++i) {
    reads.reads.push_back({.query = store::ZnodeQuery::Exists, .path = items_[i].path});
  }
  return reads;
}

WatchRestore::Output WatchRestore::on_znodes(const store::ZnodeReadsResult& result, const ConfigZnode& config) {
  Output out;
  for (const store::ZnodeReadsResult::Item& now : result.items) {
    restore_item(items_.at(restored_++), now, config, out);
  }
  return out;
}

// A client that may not read a znode gets no event now, but its watch is set, because later events may be allowed.
void WatchRestore::restore_item(const Item& item, const store::ZnodeReadsResult::Item& now, const ConfigZnode& config,
                                Output& out) {
  const bool hidden = now.reason == store::Reason::PermissionDenied;
  const bool present = now.reason == store::Reason::None;
  const bool other_members = item.path == store::kConfigZnode && config.changed_since(seen_);
  std::optional<EventType> missed;
  if (!hidden && item.kind == Kind::Exist) {
    if (present) missed = EventType::NodeCreated;
  } else if (!hidden && !present) {
    missed = EventType::NodeDeleted;
  } else if (item.kind == Kind::Data && (now.stat.modified > seen_ || other_members)) {
    missed = EventType::NodeDataChanged;
  } else if (item.kind == Kind::Child && now.stat.children_changed > seen_) {
    missed = EventType::NodeChildrenChanged;
  }
  if (missed && !identities_.may_see(item.path, part_of(*missed), {})) missed.reset();
  if (!missed || planted(Bug::RestoredWatchMissesChanges)) {
    out.watches.push_back({.path = item.path, .kinds = item.kind == Kind::Child ? kChildWatch : kDataWatch});
  } else if (!sent_.contains(std::pair(static_cast<int32_t>(*missed), item.path))) {
    add_event(*missed, item.path, kNoChange, out);
  }
}

}  // namespace witan::api::zookeeper
