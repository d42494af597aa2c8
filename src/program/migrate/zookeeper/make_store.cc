#include "program/migrate/zookeeper/make_store.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/builder.h"
#include "core/store/path.h"

namespace witan::migrate::zookeeper {
namespace {

// Leaves space for writes below 2^62, the store's limit. ZooKeeper's epochs do not come near it.
constexpr int64_t kMaxZxid = (int64_t{1} << 62) - (int64_t{1} << 33);
constexpr size_t kZnodesAtOnce = 1000;

std::unexpected<Error> refuse(std::string_view what) {
  return fail(Code::Invalid, fmt::format("the tree cannot be converted: {}; nothing was imported", what));
}

store::Revision revision_after(int64_t zxid) { return store::Revision(std::max<int64_t>(zxid + 1, 2)); }

store::ZnodeKind kind_of(Kind kind) {
  switch (kind) {
    case Kind::Container: return store::ZnodeKind::Container;
    case Kind::Ttl: return store::ZnodeKind::Ttl;
    case Kind::Ordinary:
    case Kind::Ephemeral: break;
  }
  return store::ZnodeKind::Ordinary;
}

// ZooKeeper's counters have 32 bits and overflow to the smallest negative number.
int64_t unwrapped(int32_t count) { return static_cast<uint32_t>(count); }

std::string acl_of(const AclList& list) {
  std::vector<store::AclEntry> entries;
  for (const Acl& acl : list) {
    entries.push_back({.permissions = static_cast<uint32_t>(acl.permissions), .scheme = acl.scheme, .id = acl.id});
  }
  return store::encode_acl(entries);
}

// The znodes that exist in every store (/zookeeper, its quota and config), and whether the imported tree has them;
// ZooKeeper 3.4 does not have all of them.
class BaseZnodes {
 public:
  explicit BaseZnodes(const std::vector<Znode>& znodes)
      : hidden_root_(has(znodes, store::kHiddenRoot)),
        below_hidden_root_(has(znodes, store::kQuotaZnode) + has(znodes, store::kConfigZnode)) {}

  // Children that ZooKeeper counted, without the znodes that exist in every store.
  int64_t created_children(const Znode& znode) const {
    if (znode.path == "/") return znode.children - hidden_root_;
    return znode.children - (znode.path == store::kHiddenRoot ? below_hidden_root_ : 0);
  }
  // Children of the znode in the store.
  int64_t children(const Znode& znode) const {
    return created_children(znode) + (znode.path == "/" ? 1 : znode.path == store::kHiddenRoot ? 2 : 0);
  }
  // Number of znodes below the root in the store.
  int64_t descendants(const std::vector<Znode>& znodes) const {
    return static_cast<int64_t>(znodes.size()) - 1 - hidden_root_ - below_hidden_root_ + 3;
  }

 private:
  static int64_t has(const std::vector<Znode>& znodes, std::string_view path) {
    const auto place = std::ranges::lower_bound(znodes, path, {}, &Znode::path);
    return place != znodes.end() && place->path == path ? 1 : 0;
  }

  int64_t hidden_root_;
  int64_t below_hidden_root_;
};

store::ZnodeStat stat_of(const Znode& znode, const BaseZnodes& base) {
  const Stat& stat = znode.stat;
  return {.created = store::Revision(stat.czxid),
          .modified = store::Revision(stat.mzxid),
          .children_changed = store::Revision(stat.pzxid),
          .created_at = WallTime{stat.ctime_ms},
          .modified_at = WallTime{stat.mtime_ms},
          .version = unwrapped(stat.version),
          .acl_version = stat.aversion,
          .children_ever = unwrapped(stat.cversion),
          .children = base.children(znode),
          .owner = store::LeaseId(znode.session()),
          .data_bytes = static_cast<int64_t>(znode.data.size())};
}

// The store computes statistics of quotas when a client reads them.
bool is_statistics(std::string_view path) {
  return path.starts_with(store::kQuotaZnode) && path.ends_with("/zookeeper_stats");
}

// Raises counters of created children that are below the number of children, which bugs of ZooKeeper have caused.
// Otherwise the next sequential name could already exist.
void raise_child_counters(Imported& imported, const BaseZnodes& base) {
  for (Znode& znode : imported.znodes) {
    const int64_t created = base.created_children(znode);
    if (unwrapped(znode.stat.cversion) >= created) continue;
    imported.report.notes.push_back(
        fmt::format("{} has {} children, but its counter of created children was {}; it is now {}.", znode.path,
                    created, unwrapped(znode.stat.cversion), created));
    znode.stat.cversion = static_cast<int32_t>(created);
  }
}

// An export writes an implied znode (core T2) with czxid and mzxid 0, and the znode returns as an implied one. But if
// the znode has got data or has no children any more, it needs a key, which is created at the time of that change.
void create_former_implied_znodes(Imported& imported) {
  size_t count = 0;
  for (Znode& znode : imported.znodes) {
    Stat& stat = znode.stat;
    const bool was_implied = stat.czxid == 0 && znode.path != "/" && !store::is_hidden(znode.path);
    if (!was_implied || (stat.mzxid == 0 && znode.children > 0)) continue;
    if (stat.mzxid == 0) stat.mzxid = stat.pzxid;
    stat.czxid = stat.mzxid;
    stat.pzxid = std::max(stat.pzxid, stat.czxid);
    stat.ctime_ms = stat.mtime_ms;
    ++count;
  }
  if (count == 0) return;
  imported.report.notes.push_back(
      fmt::format("{} znodes had the czxid 0, as parents without a key in an export of "
                  "Witan. Their czxid is now that of their last change.",
                  count));
}

int64_t ttl_of(const Session& session) { return std::max<int64_t>(session.timeout_ms, 1); }

std::unexpected<Error> differs(std::string_view what, std::string_view how) {
  return fail(Code::Corrupt, fmt::format("the imported state differs from ZooKeeper's in the {} of {}. "
                                         "Nothing was imported. This is a bug; please report it",
                                         how, what));
}

// Name of the first field that differs; empty if all are equal.
std::string_view difference(const store::ZnodeStat& a, const store::ZnodeStat& b, bool with_size) {
  if (a.created != b.created) return "czxid";
  if (a.modified != b.modified) return "mzxid";
  if (a.children_changed != b.children_changed) return "pzxid";
  if (a.created_at != b.created_at) return "ctime";
  if (a.modified_at != b.modified_at) return "mtime";
  if (a.version != b.version) return "version";
  if (a.acl_version != b.acl_version) return "aversion";
  if (a.children_ever != b.children_ever) return "cversion";
  if (a.children != b.children) return "number of children";
  if (a.owner != b.owner) return "owner";
  return with_size && a.data_bytes != b.data_bytes ? "length" : std::string_view();
}

class Comparison {
 public:
  Comparison(const store::Store& store, const Imported& imported)
      : store_(store), imported_(imported), base_(imported.znodes) {
    for (const AclList& list : imported.acls) acls_.push_back(acl_of(list));
  }

  Result<> znodes() const {
    for (size_t at = 0; at < imported_.znodes.size(); at += kZnodesAtOnce) {
      TRY(compare_range(at, std::min(at + kZnodesAtOnce, imported_.znodes.size())));
    }
    const auto whole = read({{.query = store::ZnodeQuery::Descendants, .path = "/"}});
    if (whole.items[0].count != base_.descendants(imported_.znodes)) return differs("/", "number of descendants");
    return {};
  }

  Result<> sessions() const {
    const auto leases = store_.leases(std::nullopt, imported_.sessions.size() + 1);
    if (leases.size() != imported_.sessions.size()) return differs("the cluster", "number of sessions");
    for (size_t i = 0; i < leases.size(); ++i) {
      const Session& session = imported_.sessions[i];
      const bool same = leases[i].id == store::LeaseId(session.id) && leases[i].kind == store::LeaseKind::ZooKeeper &&
                        leases[i].ttl_ms == ttl_of(session);
      if (!same) return differs(fmt::format("session {:#x}", static_cast<uint64_t>(session.id)), "content");
    }
    return {};
  }

 private:
  store::ZnodeReadsResult read(std::vector<store::ZnodeRead> reads) const {
    const std::string_view everybody = store::kSuperPrincipal;
    return store_.read_znodes({.reads = std::move(reads)}, store::LeaseId(0), {&everybody, 1});
  }

  // Compares data, Stat and ACLs of the znodes [begin, end).
  Result<> compare_range(size_t begin, size_t end) const {
    std::vector<store::ZnodeRead> reads;
    for (size_t i = begin; i < end; ++i) {
      const std::string& path = imported_.znodes[i].path;
      reads.push_back({.query = store::ZnodeQuery::Data, .path = path});
      reads.push_back({.query = store::ZnodeQuery::Acl, .path = path});
    }
    const auto answers = read(std::move(reads));
    for (size_t i = begin; i < end; ++i) {
      const Znode& znode = imported_.znodes[i];
      if (znode.path == store::kConfigZnode) continue;
      const auto& data = answers.items[2 * (i - begin)];
      const auto& acl = answers.items[2 * (i - begin) + 1];
      if (data.reason != store::Reason::None) return differs(znode.path, "existence");
      const bool counted = is_statistics(znode.path);
      const std::string_view other = difference(data.stat, stat_of(znode, base_), !counted);
      if (!other.empty()) return differs(znode.path, other);
      if (!counted && data.value != znode.data) return differs(znode.path, "content");
      if (acl.acl.view() != acls_[znode.acl]) return differs(znode.path, "list of ACLs");
    }
    return {};
  }

  const store::Store& store_;
  const Imported& imported_;
  const BaseZnodes base_;
  std::vector<std::string> acls_;
};

// Whether the list is the one that ZooKeeper sets on /zookeeper/config by default.
bool is_usual_config_acl(const AclList& list) {
  return list.size() == 1 && list[0] == Acl{.permissions = store::perm::kRead, .scheme = "world", .id = "anyone"};
}

}  // namespace

Result<std::unique_ptr<store::Store>> make_store(Imported& imported) {
  if (imported.last_zxid > kMaxZxid) return refuse(fmt::format("its last zxid is {:#x}", imported.last_zxid));
  const BaseZnodes base(imported.znodes);
  raise_child_counters(imported, base);
  create_former_implied_znodes(imported);
  store::StoreBuilder builder(revision_after(imported.last_zxid));
  for (const Session& session : imported.sessions) {
    if (auto added = builder.add_session(store::LeaseId(session.id), ttl_of(session)); !added) {
      return refuse(added.error().message);
    }
  }
  std::vector<Blob> acls;  // shared by all znodes with the same list
  for (const AclList& list : imported.acls) acls.emplace_back(acl_of(list));
  for (const Znode& znode : imported.znodes) {
    if (znode.path == store::kConfigZnode) {
      if (!is_usual_config_acl(imported.acls[znode.acl])) {
        imported.report.notes.push_back("/zookeeper/config had its own list of ACLs, which was not imported.");
      }
      continue;
    }
    auto added = builder.add_znode({.path = znode.path,
                                    .value = znode.data,
                                    .stat = stat_of(znode, base),
                                    .acl = acls[znode.acl],
                                    .kind = kind_of(znode.kind),
                                    .ttl_ms = znode.ttl_ms});
    if (!added) return refuse(added.error().message);
  }
  auto store = builder.finish();
  if (!store) return refuse(store.error().message);
  return store;
}

Result<> compare(const store::Store& store, const Imported& imported) {
  const Comparison comparison(store, imported);
  TRY(comparison.znodes());
  return comparison.sessions();
}

}  // namespace witan::migrate::zookeeper
