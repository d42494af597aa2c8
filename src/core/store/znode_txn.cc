#include "core/store/znode_txn.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/authorize.h"
#include "core/store/path.h"

namespace witan::store {
namespace {

// The path that ZooKeeper uses as the parent before it validates `path`; empty if ZooKeeper rejects `path` before.
std::string_view parent_asked_for(std::string_view path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || path.find('\0') != std::string_view::npos) return {};
  return slash == 0 ? "/" : path.substr(0, slash);
}

bool matches(int64_t expected, int64_t version) { return expected == -1 || expected == version; }

// ZooKeeper's counter has 32 bits, so names become negative after 2^31 children.
std::string sequential_name(std::string_view path, int64_t number) {
  return fmt::format("{}{:010d}", path, static_cast<int32_t>(number));
}

}  // namespace

bool grows(const ZnodeTxn& txn) {
  return std::any_of(txn.operations.begin(), txn.operations.end(), [](const ZnodeOperation& operation) {
    return std::holds_alternative<CreateZnode>(operation.what) || std::holds_alternative<SetZnode>(operation.what) ||
           std::holds_alternative<SetZnodeAcl>(operation.what);
  });
}

ZnodeTxnRun::ZnodeTxnRun(const State& state, const ZnodeTxn& txn, const Header& header, const auth::Rights* rights)
    : state_(state), txn_(txn), header_(header), rights_(rights), many_(txn.operations.size() > 1) {}

ZnodeTxnRun::PlannedZnode ZnodeTxnRun::load(std::string_view path) const {
  if (many_) {
    if (const auto known = planned_.find(path); known != planned_.end()) return known->second;
  }
  const Znode znode = state_.znodes().find(path);
  if (!znode.exists) return {};
  return {.exists = true,
          .implied = znode.version == nullptr && !is_hidden(path) && path != "/",
          .ephemeral = znode.owner() != LeaseId(0),
          .has_key = znode.version != nullptr,
          .version = znode.data_version(),
          .bytes = znode.version == nullptr ? 0 : static_cast<int64_t>(znode.version->value.size()),
          .acl_version = znode.row.acl_version,
          .children = znode.children.children,
          .children_ever = znode.children.created,
          .kind = znode.row.kind,
          .ttl_ms = znode.row.ttl_ms,
          .modified = znode.version == nullptr ? WallTime{} : znode.version->modified.time(),
          .acl = znode.row.acl};
}

void ZnodeTxnRun::save(std::string_view path, PlannedZnode znode) {
  if (many_) planned_.insert_or_assign(std::string(path), std::move(znode));
}

void ZnodeTxnRun::remove_child(std::string_view parent_path, PlannedZnode parent) {
  if (!many_) return;
  while (--parent.children == 0 && parent.implied) {
    save(parent_path, {});
    parent_path = parent_of(parent_path);
    parent = load(parent_path);
  }
  save(parent_path, std::move(parent));
}

bool ZnodeTxnRun::allowed(const PlannedZnode& znode, uint32_t permissions) const {
  return acl_allows(rights_, header_.principals, permissions, znode.acl);
}

bool ZnodeTxnRun::has_right(auth::Verb verb, std::string_view path) const {
  if (rights_ == nullptr) return true;
  if (verb == auth::Verb::Write) return may_write_znode(state_, *rights_, path);
  return rights_->allows(auth::Resource::Key, verb, path);
}

// Clients create all parents of their znodes, and expect to hear that the first ones exist.
Reason ZnodeTxnRun::refuse_creation(std::string_view path) const {
  const bool is_visible = may_see(*rights_, path, ZnodePart::Existence) && load(path).exists;
  return is_visible ? Reason::ZnodeExists : Reason::PermissionDenied;
}

bool ZnodeTxnRun::fits(std::string_view path, int64_t znodes, int64_t bytes) {
  if (!state_.settings.enforce_znode_quotas || is_hidden(path)) return true;
  std::string_view prefix;
  const Quotas::Quota* const quota = state_.quotas.covering(path, &prefix);
  if (quota == nullptr) return true;
  auto& [more_znodes, more_bytes] = quota_changes_[std::string(prefix)];
  more_znodes += znodes;
  more_bytes += bytes;
  const auto over = [](int64_t limit, int64_t used) { return limit >= 0 && used > limit; };
  // As in ZooKeeper, a limit is checked only if the operation changes the number.
  return !(znodes > 0 && over(quota->limits.hard_count, quota->count + more_znodes)) &&
         !(bytes != 0 && over(quota->limits.hard_bytes, quota->bytes + more_bytes));
}

void ZnodeTxnRun::count_change(std::string_view path, const PlannedZnode& before, std::optional<size_t> after) {
  if (state_.prefix_quotas.empty()) return;
  const std::optional<size_t> size = before.has_key ? std::optional<size_t>(before.bytes) : std::nullopt;
  is_hidden(path) ? prefixes_.change_hidden(path, size, after) : prefixes_.change(path, size, after);
  if (!after) prefixes_.note_delete();
}

Failure ZnodeTxnRun::plan() {
  paths_.resize(txn_.operations.size());
  std::optional<uint32_t> first_full;  // a later operation may free enough
  for (size_t i = 0; i < txn_.operations.size(); ++i) {
    const Reason reason =
        std::visit([&](const auto& operation) { return plan_one(operation, paths_[i]); }, txn_.operations[i].what);
    if (reason != Reason::None) return {.reason = reason, .operation = static_cast<uint32_t>(i)};
    if (!first_full && !prefixes_.fits(false)) first_full = static_cast<uint32_t>(i);
  }
  if (!first_full) return {};
  Failure full = prefixes_.refusal(QuotaRoom::Limit);
  if (full) full.operation = *first_full;
  return full;
}

Reason ZnodeTxnRun::plan_one(const CreateZnode& create, std::string& path) {
  const std::string_view parent_path = parent_asked_for(create.path);
  if (parent_path.empty()) return Reason::BadArguments;
  PlannedZnode parent = load(parent_path);
  path = create.sequential ? sequential_name(create.path, parent.children_ever) : std::string(create.path);
  if (!has_right(auth::Verb::Write, path)) {
    const bool is_new_parent = may_create_parent(state_, *rights_, create) && !load(path).exists;
    if (!is_new_parent) return refuse_creation(path);
  }
  if (!parent.exists) return Reason::ZnodeNotFound;
  if (!allowed(parent, perm::kCreate)) return Reason::PermissionDenied;
  if (!is_path(path)) return Reason::BadArguments;
  if (load(path).exists) return Reason::ZnodeExists;
  if (parent.ephemeral) return Reason::ZnodeIsEphemeral;
  if (create.ephemeral && header_.session == LeaseId(0)) return Reason::BadArguments;
  if (!fits(path, 1, static_cast<int64_t>(create.value.size()))) return Reason::QuotaExceeded;
  count_change(path, {}, create.value.size());
  if (!create.acl.empty() || create.kind != ZnodeKind::Ordinary) prefixes_.write_row(path, create.acl);
  ++parent.children;
  ++parent.children_ever;
  save(parent_path, std::move(parent));
  save(path, {.exists = true,
              .ephemeral = create.ephemeral,
              .has_key = true,
              .bytes = static_cast<int64_t>(create.value.size()),
              .kind = create.kind,
              .ttl_ms = create.ttl_ms,
              .modified = Stamp(header_.stamp).time(),
              .acl = create.acl.empty() ? Blob() : Blob(create.acl)});
  return Reason::None;
}

Reason ZnodeTxnRun::plan_one(const DeleteZnode& del, std::string& /*path*/) {
  const std::string_view parent_path = parent_asked_for(del.path);
  if (parent_path.empty() || del.path == "/" || HiddenTable::is_base(del.path)) return Reason::BadArguments;
  if (!has_right(auth::Verb::Write, del.path)) return Reason::PermissionDenied;
  PlannedZnode parent = load(parent_path);
  if (!parent.exists) return Reason::ZnodeNotFound;
  if (!del.only_if_idle && !allowed(parent, perm::kDelete)) return Reason::PermissionDenied;
  const PlannedZnode znode = load(del.path);
  if (!znode.exists) return Reason::ZnodeNotFound;
  if (!matches(del.expected, znode.version)) return Reason::VersionMismatch;
  if (znode.children > 0) return Reason::ZnodeHasChildren;
  if (del.only_if_idle) {
    // A container is idle only after its first child. This also protects a container that was created in place of the
    // one that the leader saw.
    const bool is_idle =
        znode.kind == ZnodeKind::Container
            ? znode.children_ever > 0
            : znode.kind == ZnodeKind::Ttl && Stamp(state_.largest_stamp).ms() - znode.modified.ms > znode.ttl_ms;
    if (!is_idle) return Reason::VersionMismatch;
  }
  fits(del.path, -1, -znode.bytes);  // later operations can use the freed quota
  count_change(del.path, znode, std::nullopt);
  remove_child(parent_path, std::move(parent));
  save(del.path, {});
  return Reason::None;
}

Reason ZnodeTxnRun::plan_one(const SetZnode& set, std::string& /*path*/) {
  if (!is_path(set.path)) return Reason::BadArguments;
  if (!has_right(auth::Verb::Write, set.path)) return Reason::PermissionDenied;
  PlannedZnode znode = load(set.path);
  if (!znode.exists) return Reason::ZnodeNotFound;
  if (!allowed(znode, perm::kWrite)) return Reason::PermissionDenied;
  if (set.path == kConfigZnode && state_.level() < kFeatureOfEnding) return Reason::BadArguments;
  const auto bytes = static_cast<int64_t>(set.value.size());
  if (!fits(set.path, znode.implied ? 1 : 0, bytes - znode.bytes)) return Reason::QuotaExceeded;
  if (!matches(set.expected, znode.version)) return Reason::VersionMismatch;
  count_change(set.path, znode, set.value.size());
  ++znode.version;
  znode.implied = false;
  znode.has_key = true;
  znode.bytes = bytes;
  znode.modified = Stamp(header_.stamp).time();
  save(set.path, std::move(znode));
  return Reason::None;
}

Reason ZnodeTxnRun::plan_one(const SetZnodeAcl& set, std::string& /*path*/) {
  if (!is_path(set.path)) return Reason::BadArguments;
  if (!has_right(auth::Verb::Write, set.path)) return Reason::PermissionDenied;
  PlannedZnode znode = load(set.path);
  if (!znode.exists) return Reason::ZnodeNotFound;
  if (!allowed(znode, perm::kAdmin)) return Reason::PermissionDenied;
  if (!matches(set.expected, znode.acl_version)) return Reason::VersionMismatch;
  prefixes_.write_row(set.path, set.acl);
  ++znode.acl_version;
  znode.acl = set.acl.empty() ? Blob() : Blob(set.acl);
  save(set.path, std::move(znode));
  return Reason::None;
}

Reason ZnodeTxnRun::plan_one(const CheckZnode& check, std::string& /*path*/) {
  if (!is_path(check.path)) return Reason::BadArguments;
  if (!has_right(auth::Verb::Read, check.path)) return Reason::PermissionDenied;
  const PlannedZnode znode = load(check.path);
  if (!znode.exists) return Reason::ZnodeNotFound;
  if (!allowed(znode, perm::kRead)) return Reason::PermissionDenied;
  return matches(check.expected, znode.version) ? Reason::None : Reason::VersionMismatch;
}

ZnodeTxnResult ZnodeTxnRun::run(BatchWriter& writer, bool want_reply) {
  ZnodeTxnResult result;
  if (want_reply) result.items.reserve(txn_.operations.size());
  for (size_t i = 0; i < txn_.operations.size(); ++i) {
    const ZnodeOperation& operation = txn_.operations[i];
    std::visit([&](const auto& what) { run_one(what, paths_[i], writer); }, operation.what);
    if (!want_reply) continue;
    const ZnodeStat stat = stat_after(operation, paths_[i]);
    result.items.push_back({.path = std::move(paths_[i]), .stat = stat});
  }
  return result;
}

ZnodeStat ZnodeTxnRun::stat_after(const ZnodeOperation& operation, std::string_view created) const {
  if (std::holds_alternative<CreateZnode>(operation.what)) return state_.znodes().stat(created);
  if (const auto* set = std::get_if<SetZnode>(&operation.what)) return state_.znodes().stat(set->path);
  if (const auto* set = std::get_if<SetZnodeAcl>(&operation.what)) return state_.znodes().stat(set->path);
  return {};
}

void ZnodeTxnRun::run_one(const CreateZnode& create, std::string_view path, BatchWriter& writer) {
  // The row is written first, because the event of the creation contains the access list.
  ZnodeRow row{.acl = create.acl.empty() ? Blob() : Blob(create.acl), .kind = create.kind, .ttl_ms = create.ttl_ms};
  if (!row.is_plain()) writer.write_znode_row(path, std::move(row));
  writer.write_znode(path, create.null_value ? Blob() : Blob::with_front(create.value),
                     create.ephemeral ? header_.session : LeaseId(0));
}

void ZnodeTxnRun::run_one(const DeleteZnode& del, std::string_view /*path*/, BatchWriter& writer) {
  writer.delete_znode(del.path);
}

void ZnodeTxnRun::run_one(const SetZnode& set, std::string_view /*path*/, BatchWriter& writer) {
  writer.write_znode(set.path, set.null_value ? Blob() : Blob::with_front(set.value), std::nullopt);
}

void ZnodeTxnRun::run_one(const SetZnodeAcl& set, std::string_view /*path*/, BatchWriter& writer) {
  ZnodeRow row = state_.znodes().find(set.path).row;
  row.acl = set.acl.empty() ? Blob() : Blob(set.acl);
  ++row.acl_version;
  writer.write_znode_row(set.path, std::move(row));
  writer.announce_acl(set.path);
}

}  // namespace witan::store
