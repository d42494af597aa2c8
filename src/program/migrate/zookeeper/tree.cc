#include "program/migrate/zookeeper/tree.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "program/migrate/zookeeper/owner.h"

namespace witan::migrate::zookeeper {
namespace {

constexpr int64_t kOpenAclId = -1;
constexpr int32_t kAllPermissions = 31;
constexpr std::string_view kQuotas = "/zookeeper/quota";
constexpr std::string_view kLimits = "/zookeeper_limits";
constexpr std::string_view kStatistics = "/zookeeper_stats";

// Requires that `path` is not the root.
std::string_view parent_of(std::string_view path) {
  const size_t slash = path.rfind('/');
  return slash == 0 ? path.substr(0, 1) : path.substr(0, slash);
}

// The common prefix of all paths below `path`.
std::string below(std::string_view path) { return path == "/" ? std::string(path) : fmt::format("{}/", path); }

}  // namespace

Tree::Tree() { intern(AclList{Acl{.permissions = kAllPermissions, .scheme = "world", .id = "anyone"}}); }

uint32_t Tree::intern(AclList list) {
  const auto [found, is_new] = acl_indexes_.try_emplace(std::move(list), static_cast<uint32_t>(acls_.size()));
  if (is_new) acls_.push_back(found->first);
  return found->second;
}

Digested Tree::digested(const Znodes::value_type& znode) {
  const Entry& entry = znode.second;
  return {.path = znode.first,
          .data = entry.data.view(),
          .prefix = entry.digest_prefix,
          .replayed_ttl = entry.replayed_ttl,
          .ttl_ms = entry.ttl_ms,
          .stat = entry.stat};
}

template <class Change>
void Tree::change_stat(Znodes::iterator znode, Change&& change) {
  digest_.remove(digested(*znode));
  change(znode->second.stat);
  digest_.add(digested(*znode));
}

std::expected<void, std::string> Tree::put_znode(SnapshotZnode znode) {
  const bool root = znode.path.empty();
  if (!root && (!znode.path.starts_with('/') || znode.path.ends_with('/'))) {
    return std::unexpected(fmt::format("'{}' is not a valid path", znode.path));
  }
  if (!root && !znodes_.contains(parent_of(znode.path))) {
    return std::unexpected(fmt::format("the node {} comes before its parent", znode.path));
  }
  const int64_t owner = znode.stat.ephemeral_owner;
  const Ownership owned = ownership(owner, sessions_.contains(owner));
  Entry entry{.data = std::move(znode.data), .stat = znode.stat, .kind = owned.kind, .ttl_ms = owned.ttl_ms};
  const auto acl = acl_ids_.find(znode.acl_id);
  if (znode.acl_id != kOpenAclId) entry.acl = acl == acl_ids_.end() ? kDangling : acl->second;
  const auto [place, is_new] = znodes_.try_emplace(root ? "/" : std::string(znode.path), std::move(entry));
  if (!is_new) return std::unexpected(fmt::format("the node {} exists twice", place->first));
  place->second.digest_prefix = digest_prefix(place->first, place->second.data.view());
  if (owned.kind == Kind::Ephemeral) ephemerals_[owner].insert(place->first);
  digest_.add(digested(*place));
  return {};
}

void Tree::replay(const Transaction& transaction) {
  const Header header{transaction.session, transaction.zxid, transaction.time_ms};
  for (const Operation& operation : transaction.operations) apply(operation, header);
}

void Tree::apply(const Operation& operation, const Header& header) {
  if (const auto* create = std::get_if<Create>(&operation.body)) return apply(operation.type, *create, header);
  if (const auto* del = std::get_if<Delete>(&operation.body)) return remove(del->path, header.zxid);
  if (const auto* data = std::get_if<SetData>(&operation.body)) return apply(*data, header);
  if (const auto* acl = std::get_if<SetAcl>(&operation.body)) return apply(*acl);
  if (const auto* close = std::get_if<CloseSession>(&operation.body)) return close_session(*close, header);
  if (const auto* created = std::get_if<CreateSession>(&operation.body)) {
    sessions_[header.session] = created->timeout_ms;
  }
}

// Counts a created child. If the snapshot has a later state of the parent, the parent has counted this child already.
void Tree::count_child(Znodes::iterator parent, int32_t cversion, int64_t zxid) {
  const int32_t now = parent->second.stat.cversion;
  if (cversion == -1) cversion = now + 1;
  if (cversion <= now) return;
  change_stat(parent, [&](Stat& stat) {
    stat.cversion = cversion;
    stat.pzxid = zxid;
  });
}

void Tree::apply(Type type, const Create& create, const Header& header) {
  const auto parent = znodes_.find(parent_of(create.path));
  if (parent == znodes_.end()) return;
  if (const auto existing = znodes_.find(create.path); existing != znodes_.end()) {
    // The snapshot may have the znode without its ACL list (kDangling).
    existing->second.acl = intern(create.acl);
    if (type == Type::Create) count_child(parent, create.parent_cversion, header.zxid);
    return;
  }
  count_child(parent, create.parent_cversion, header.zxid);
  Entry entry{.data = create.data, .acl = intern(create.acl), .kind = create.kind, .ttl_ms = create.ttl_ms};
  entry.replayed_ttl = create.kind == Kind::Ttl;
  entry.digest_prefix = digest_prefix(create.path, create.data.view());
  entry.stat = {.czxid = header.zxid,
                .mzxid = header.zxid,
                .ctime_ms = header.time_ms,
                .mtime_ms = header.time_ms,
                .pzxid = header.zxid};
  if (create.kind == Kind::Ephemeral) entry.stat.ephemeral_owner = header.session;
  if (create.kind == Kind::Container) entry.stat.ephemeral_owner = kContainerOwner;
  if (create.kind == Kind::Ttl) entry.stat.ephemeral_owner = ttl_owner(create.ttl_ms);
  const auto place = znodes_.try_emplace(create.path, std::move(entry)).first;
  if (create.kind == Kind::Ephemeral) ephemerals_[header.session].insert(create.path);
  digest_.add(digested(*place));
}

void Tree::remove(std::string_view path, int64_t zxid) {
  const auto parent = znodes_.find(parent_of(path));
  if (parent == znodes_.end()) return;
  // The parent changes even if the znode does not exist, because the snapshot may have an older state of the parent
  // than of the znode.
  if (zxid > parent->second.stat.pzxid) change_stat(parent, [&](Stat& stat) { stat.pzxid = zxid; });
  const auto znode = znodes_.find(path);
  if (znode == znodes_.end()) return;
  digest_.remove(digested(*znode));
  if (znode->second.kind == Kind::Ephemeral) {
    const auto owned = ephemerals_.find(znode->second.stat.ephemeral_owner);
    if (owned != ephemerals_.end()) owned->second.erase(znode->first);
  }
  znodes_.erase(znode);
}

void Tree::apply(const SetData& set, const Header& header) {
  const auto znode = znodes_.find(set.path);
  if (znode == znodes_.end()) return;
  digest_.remove(digested(*znode));
  Entry& entry = znode->second;
  entry.data = set.data;
  entry.digest_prefix = digest_prefix(set.path, set.data.view());
  entry.stat.mzxid = header.zxid;
  entry.stat.mtime_ms = header.time_ms;
  entry.stat.version = set.version;
  digest_.add(digested(*znode));
}

void Tree::apply(const SetAcl& set) {
  const auto znode = znodes_.find(set.path);
  if (znode == znodes_.end()) return;
  znode->second.acl = intern(set.acl);
  change_stat(znode, [&](Stat& stat) { stat.aversion = set.version; });
}

// Deletes the znodes that the transaction names, whoever owns them now, and then all others that the session owns.
void Tree::close_session(const CloseSession& close, const Header& header) {
  sessions_.erase(header.session);
  for (const std::string& path : close.paths) remove(path, header.zxid);
  const auto owned = ephemerals_.find(header.session);
  if (owned == ephemerals_.end()) return;
  const std::set<std::string> rest = std::move(owned->second);
  ephemerals_.erase(owned);
  for (const std::string& path : rest) remove(path, header.zxid);
}

// At a start, ZooKeeper ends sessions that own znodes but do not exist, with the last zxid.
uint64_t Tree::drop_dead_ephemerals(int64_t last_zxid) {
  std::vector<std::string> dead;
  for (const auto& [session, paths] : ephemerals_) {
    if (!sessions_.contains(session)) dead.insert(dead.end(), paths.begin(), paths.end());
  }
  for (const std::string& path : dead) remove(path, last_zxid);
  return dead.size();
}

// Computes the statistics of the quota on the subtree `root`, as ZooKeeper does at a start, because the logs do not
// have them.
void Tree::recount_quota(const std::string& root) {
  const auto statistics = znodes_.find(fmt::format("{}{}{}", kQuotas, root == "/" ? "" : root, kStatistics));
  const auto top = znodes_.find(root);
  if (statistics == znodes_.end()) return;
  uint64_t count = 0;
  uint64_t bytes = 0;
  if (top != znodes_.end()) {
    const std::string prefix = below(root);
    count = 1;
    bytes = top->second.data.size();
    for (auto it = znodes_.upper_bound(prefix); it != znodes_.end() && it->first.starts_with(prefix); ++it) {
      ++count;
      bytes += it->second.data.size();
    }
  }
  statistics->second.data = Blob(fmt::format("count={},bytes={}", count, bytes));
}

void Tree::recount_quotas() {
  const std::string prefix = below(kQuotas);
  std::vector<std::string> roots;
  for (auto it = znodes_.lower_bound(prefix); it != znodes_.end() && it->first.starts_with(prefix); ++it) {
    if (!it->first.ends_with(kLimits) || it->second.children > 0) continue;
    const size_t length = it->first.size() - kQuotas.size() - kLimits.size();
    roots.push_back(length == 0 ? "/" : it->first.substr(kQuotas.size(), length));
  }
  for (const std::string& root : roots) recount_quota(root);
}

std::expected<void, std::string> Tree::count_children() {
  for (const auto& [path, entry] : znodes_) {
    if (entry.acl == kDangling)
      return std::unexpected(fmt::format("the node {} has a list of ACLs that is missing", path));
    if (path == "/") continue;
    const auto parent = znodes_.find(parent_of(path));
    if (parent == znodes_.end()) return std::unexpected(fmt::format("the node {} has no parent", path));
    ++parent->second.children;
  }
  return {};
}

std::vector<AclList> Tree::keep_used_acls() {
  std::vector<AclList> used;
  std::vector<uint32_t> places(acls_.size(), UINT32_MAX);
  for (auto& [path, entry] : znodes_) {
    uint32_t& place = places[entry.acl];
    if (place == UINT32_MAX) {
      place = static_cast<uint32_t>(used.size());
      used.push_back(std::move(acls_[entry.acl]));
    }
    entry.acl = place;
  }
  return used;
}

std::expected<Imported, std::string> Tree::finish(int64_t last_zxid) && {
  Imported imported{.last_zxid = last_zxid};
  imported.report.dead_ephemerals = drop_dead_ephemerals(last_zxid);
  TRY(count_children());
  recount_quotas();
  imported.acls = keep_used_acls();
  for (const auto& [id, timeout_ms] : sessions_) imported.sessions.push_back({id, timeout_ms});
  imported.znodes.reserve(znodes_.size());
  while (!znodes_.empty()) {
    auto taken = znodes_.extract(znodes_.begin());
    Entry& entry = taken.mapped();
    imported.znodes.push_back({.path = std::move(taken.key()),
                               .data = std::move(entry.data),
                               .acl = entry.acl,
                               .children = entry.children,
                               .kind = entry.kind,
                               .ttl_ms = entry.ttl_ms,
                               .stat = entry.stat});
  }
  return imported;
}

}  // namespace witan::migrate::zookeeper
