#include "core/store/builder.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/derived.h"
#include "core/store/path.h"
#include "core/store/state.h"
#include "foundation/base/check.h"

namespace witan::store {
namespace {

constexpr Revision kFirst(2);  // revision 1 is the empty store's

std::unexpected<Error> refuse(std::string what) { return fail(Code::Invalid, std::move(what)); }

// True for znodes that exist in an empty store: the root and the fixed znodes below /zookeeper.
bool is_given(std::string_view path) { return path == "/" || HiddenTable::is_base(path); }

VersionRef version_of(BuiltZnode& znode) {
  const ZnodeStat& stat = znode.stat;
  if (stat.modified == Revision(0)) return {};
  auto* const version = new_version(std::move(znode.value));
  const bool given = is_given(znode.path);
  version->create_revision = given ? stat.modified : stat.created;
  version->mod_revision = stat.modified;
  version->version = stat.version + 1;
  version->created = Stamp(given ? stat.modified_at : stat.created_at);
  version->modified = Stamp(stat.modified_at);
  version->lease = stat.owner;
  return VersionRef(version);
}

}  // namespace

struct StoreBuilder::Progress {
  std::unique_ptr<Store> store = std::make_unique<Store>();
  State* state = nullptr;  // the store's
  ReadRows rows;
  std::set<std::string, std::less<>> implied;  // paths of the added znodes that have no key

  Result<> check(const BuiltZnode& znode) const;
  bool is_known(std::string_view path) const {
    if (path == "/" || implied.contains(path)) return true;
    return is_hidden(path) ? state->hidden.exists(path) : state->index.latest(path) != nullptr;
  }
};

StoreBuilder::StoreBuilder(Revision revision) : progress_(std::make_unique<Progress>()) {
  CHECK(revision >= kFirst, "a store at revision {} has no history", revision.value);
  State& state = *progress_->store->state_;
  progress_->state = &state;
  state.revision = state.compacted = state.trimmed = revision;
  // All znodes were created before the history begins, so the batch of its first revision is empty.
  auto nothing = std::make_shared<ChangeBatch>();
  nothing->revision = revision;
  state.history.start_at(revision);
  state.history.append(std::move(nothing), WallTime{});
}

StoreBuilder::~StoreBuilder() = default;

Result<> StoreBuilder::add_session(LeaseId id, int64_t ttl_ms) {
  LeaseTable& leases = progress_->state->leases;
  if (id == LeaseId(0)) return refuse("a session has the id 0");
  if (leases.find(id) != nullptr) return refuse(fmt::format("the session {:#x} was added twice", id.value));
  leases.insert(
      id,
      {.kind = LeaseKind::ZooKeeper, .ttl_ms = std::clamp<int64_t>(ttl_ms, 1, LeaseTable::kMaxTtlMs), .generation = 1});
  return {};
}

// Checks everything that the snapshot decoder checks, so that a snapshot of the new store can be read.
Result<> StoreBuilder::Progress::check(const BuiltZnode& znode) const {
  const ZnodeStat& stat = znode.stat;
  const std::string_view path = znode.path;
  const std::string name = fmt::format("the node {}", path.substr(0, 200));
  if (!is_path(path)) {
    return refuse(
        fmt::format("{} has an invalid path: a path has at most {} bytes and {} levels, and none of the characters "
                    "that ZooKeeper refuses",
                    name, kMaxPathBytes, kMaxPathDepth));
  }
  if (path == kConfigZnode)
    return refuse(fmt::format("{} cannot be added: its data is derived from the membership", name));
  if (path != "/" && !is_known(parent_of(path))) return refuse(fmt::format("{} has no parent", name));
  if (!is_given(path) && is_known(path)) return refuse(fmt::format("{} was added twice", name));
  if (!is_acl(znode.acl)) return refuse(fmt::format("{} has a malformed access list", name));
  const Revision revision = state->revision;
  const bool made = stat.modified != Revision(0);
  const bool can_be_implied = stat.children > 0 && !is_hidden(path) && znode.kind == ZnodeKind::Ordinary &&
                              stat.owner == LeaseId(0) && znode.value.empty() && !znode.value.is_null() &&
                              stat.created_at.ms == 0 && stat.modified_at.ms == 0 && stat.created == Revision(0) &&
                              stat.version == 0;
  if (!made && !is_given(path) && !can_be_implied) return refuse(fmt::format("{} was never written", name));
  if (made && !is_given(path) && (stat.created < kFirst || stat.created > stat.modified)) {
    return refuse(
        fmt::format("{} was created at {:#x} and changed at {:#x}", name, stat.created.value, stat.modified.value));
  }
  if (made && (stat.modified < kFirst || stat.modified >= revision)) {
    return refuse(
        fmt::format("{} was changed at {:#x}, which is not before {:#x}", name, stat.modified.value, revision.value));
  }
  if (stat.children_changed >= revision) {
    return refuse(fmt::format("children of {} changed at {:#x}, which is not before {:#x}", name,
                              stat.children_changed.value, revision.value));
  }
  const int64_t children = stat.children - HiddenTable::base_children(path);
  if (stat.version < 0 || children < 0 || stat.children_ever < children) {
    return refuse(fmt::format("{} has version {}, and {} children of {} ever created", name, stat.version, children,
                              stat.children_ever));
  }
  if (stat.owner != LeaseId(0) && is_given(path)) return refuse(fmt::format("{} is ephemeral", name));
  if (stat.owner != LeaseId(0) && !state->leases.has(stat.owner, LeaseKind::ZooKeeper)) {
    return refuse(fmt::format("{} belongs to the session {:#x}, which does not exist", name, stat.owner.value));
  }
  return {};
}

Result<> StoreBuilder::add_znode(BuiltZnode znode) {
  Progress& p = *progress_;
  TRY(p.check(znode));
  const ZnodeStat& stat = znode.stat;
  const Blob path(znode.path);
  ZnodeRow row{.acl = znode.acl.empty() ? Blob() : std::move(znode.acl),
               .acl_version = stat.acl_version,
               .kind = znode.kind,
               .ttl_ms = znode.ttl_ms};
  if (!row.is_plain()) p.rows.znodes.emplace_back(path, std::move(row));
  const Directory children{.created = stat.children_ever,
                           .children = stat.children - HiddenTable::base_children(path),
                           .changed = stat.children_changed};
  VersionRef version = version_of(znode);
  if (is_hidden(path)) {
    const Directory own = children.created == 0 ? Directory{} : children;
    if (version || own.created > 0) p.state->hidden.restore(path, {.version = std::move(version), .children = own});
    return {};
  }
  if (children.created > 0) p.rows.directories.emplace_back(path, children);
  if (!version) {
    p.implied.emplace(znode.path);
    return {};
  }
  Index::Place place = p.state->index.find(path);
  p.state->index.insert(place, path);
  const Revision at = version->mod_revision;
  place.chain().push(at, std::move(version));
  p.state->index.add_live(place, 1);
  return {};
}

Result<std::unique_ptr<Store>> StoreBuilder::finish() {
  Progress& p = *progress_;
  if (const auto wrong = derive(*p.state, std::move(p.rows))) {
    return refuse(fmt::format("the nodes contradict each other: {}", *wrong));
  }
  return std::move(p.store);
}

}  // namespace witan::store
