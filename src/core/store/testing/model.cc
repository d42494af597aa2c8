#include "core/store/testing/model.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "core/store/acl.h"
#include "core/store/path.h"
#include "core/store/quota.h"

namespace witan::store::model {
namespace {

template <class T>
bool related(Relation relation, const T& a, const T& b) {
  if (relation == Relation::Equal) return a == b;
  if (relation == Relation::NotEqual) return a != b;
  return relation == Relation::Greater ? a > b : a < b;
}

bool row_holds(const Compare& c, const Row& row) {
  if (c.target == CompareTarget::Version) return related(c.relation, row.version, c.number);
  if (c.target == CompareTarget::CreateRevision) return related(c.relation, row.create, c.number);
  if (c.target == CompareTarget::ModRevision) return related(c.relation, row.mod, c.number);
  if (c.target == CompareTarget::Lease) return related(c.relation, row.lease, c.number);
  return related(c.relation, std::string_view(row.value), c.value);
}

bool puts_in(const Txn& txn) {
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const Operation& operation : *branch) {
      if (std::holds_alternative<Put>(operation.what)) return true;
      const auto* nested = std::get_if<Txn>(&operation.what);
      if (nested != nullptr && puts_in(*nested)) return true;
    }
  }
  return false;
}

}  // namespace

VersionRef version_of(const Row& row) {
  auto* v = new Version;
  v->create_revision = Revision(row.create);
  v->mod_revision = Revision(row.mod);
  v->version = row.version;
  v->lease = LeaseId(row.lease);
  v->created = Stamp(WallTime{row.created});
  v->modified = Stamp(WallTime{row.modified});
  v->value = row.null ? Blob() : Blob(row.value);
  return VersionRef(v);
}

std::optional<Row> row_of(const VersionRef& v) {
  if (!v) return std::nullopt;
  return Row{v->create_revision.value, v->mod_revision.value,        v->version,        v->lease.value, v->created.ms(),
             v->modified.ms(),         std::string(v->value.view()), v->value.is_null()};
}

std::set<std::string> Model::znodes() const {
  std::set<std::string> out{"/"};
  for (const auto& [key, row] : tree) {
    if (!is_path(key) || is_hidden(key)) continue;
    for (std::string_view znode = key; znode != "/"; znode = parent_of(znode)) out.insert(std::string(znode));
  }
  return out;
}

std::vector<std::string> Model::keys_of(int64_t lease) const {
  std::vector<std::string> out;
  for (const Tree* const where : {&tree, &hidden}) {
    for (const auto& [key, row] : *where) {
      if (row.lease == lease) out.push_back(key);
    }
  }
  std::sort(out.begin(), out.end());
  return out;
}

void Model::count_child(std::map<std::string, Directory>& counts, const std::string& znode, int by) {
  Directory& parent = counts[std::string(parent_of(znode))];
  parent.created += by > 0 ? 1 : 0;
  parent.children += by;
  parent.changed = Revision(revision + 1);
}

void Model::note(ZnodeEvent::Type type, const std::string& path) {
  events.push_back({type, path, extra(path).acl, path == "/" ? "" : extra(std::string(parent_of(path))).acl});
}

void Model::set(const std::string& key, std::optional<Row> row) {
  touched = true;
  const std::set<std::string> before_all = znodes();
  std::optional<Row> before;
  if (const auto it = tree.find(key); it != tree.end()) before = it->second;
  if (row) {
    tree[key] = *row;
  } else {
    tree.erase(key);
  }
  const auto at = std::find_if(pending.begin(), pending.end(), [&](const Changed& c) { return c.key == key; });
  if (at != pending.end()) {
    at->after = row;
  } else {
    pending.push_back({key, before, row});
  }
  const std::set<std::string> after_all = znodes();
  std::vector<std::string> came;
  std::vector<std::string> went;
  std::set_difference(after_all.begin(), after_all.end(), before_all.begin(), before_all.end(),
                      std::back_inserter(came));  // parents first
  std::set_difference(before_all.begin(), before_all.end(), after_all.begin(), after_all.end(),
                      std::back_inserter(went));
  if (came.empty() && went.empty() && after_all.contains(key)) note(ZnodeEvent::Type::Changed, key);
  for (const std::string& znode : came) {
    count_child(directories, znode, 1);
    note(ZnodeEvent::Type::Created, znode);
  }
  std::reverse(went.begin(), went.end());  // children first
  for (const std::string& znode : went) note(ZnodeEvent::Type::Deleted, znode);
  for (const std::string& znode : went) {
    directories.erase(znode);
    extras.erase(znode);
    // A deleted parent is erased in a later iteration, because children come first.
    count_child(directories, znode, -1);
  }
  // A znode that becomes implied also becomes an ordinary znode (core T2).
  if (!row && after_all.contains(key) && extras.contains(key)) {
    extras[key].kind = ZnodeKind::Ordinary;
    extras[key].ttl = 0;
  }
}

VersionRef Model::put(const Put& put) {
  const std::string key(put.key);
  std::optional<Row> before;
  if (const auto it = tree.find(key); it != tree.end()) before = it->second;
  Row after;
  after.create = before ? before->create : revision + 1;
  after.mod = revision + 1;
  after.version = before ? before->version + 1 : 1;
  after.created = before ? before->created : stamp_;
  after.modified = stamp_;
  after.lease = put.ignore_lease ? (before ? before->lease : 0) : put.lease.value;
  after.value = put.ignore_value ? (before ? before->value : "") : std::string(put.value);
  after.null = put.ignore_value && before && before->null;
  set(key, after);
  return before ? version_of(*before) : VersionRef();
}

int64_t Model::remove(const KeyRangeView& range, std::vector<KeyVersion>* previous) {
  std::vector<std::string> doomed;
  for (const auto& [key, row] : tree) {
    if (!range.contains(key)) continue;
    doomed.push_back(key);
    if (previous != nullptr) previous->push_back({Blob(key), version_of(row)});
  }
  for (const std::string& key : doomed) set(key, std::nullopt);
  return static_cast<int64_t>(doomed.size());
}

std::optional<Failure> Model::unreadable(int64_t at) const {
  if (at > revision) return Failure{.reason = Reason::RevisionInFuture};
  if (at > 0 && at < compacted) return Failure{.reason = Reason::RevisionCompacted, .compacted = Revision(compacted)};
  return std::nullopt;
}

RangeResult Model::range(const Range& r, int64_t current, const Tree& tree_at) const {
  RangeResult out;
  out.revision = Revision(current);
  std::vector<std::pair<std::string, Row>> found;
  for (const auto& [key, row] : tree_at) {
    if (r.range.contains(key)) found.emplace_back(key, row);
  }
  out.count = static_cast<int64_t>(found.size());
  if (r.count_only) return out;
  const bool filters =
      r.min_mod.value != 0 || r.max_mod.value != 0 || r.min_create.value != 0 || r.max_create.value != 0;
  const auto limit = static_cast<size_t>(std::max<int64_t>(r.limit, 0));
  if (limit > 0 && r.order == SortOrder::None && !filters && found.size() > limit + 1) found.resize(limit + 1);
  std::erase_if(found, [&](const auto& item) {
    const Row& row = item.second;
    return (r.min_mod.value != 0 && row.mod < r.min_mod.value) || (r.max_mod.value != 0 && row.mod > r.max_mod.value) ||
           (r.min_create.value != 0 && row.create < r.min_create.value) ||
           (r.max_create.value != 0 && row.create > r.max_create.value);
  });
  const auto before = [&](const auto& a, const auto& b) {
    switch (r.target) {
      case SortTarget::Key: return a.first < b.first;
      case SortTarget::Version: return a.second.version < b.second.version;
      case SortTarget::CreateRevision: return a.second.create < b.second.create;
      case SortTarget::ModRevision: return a.second.mod < b.second.mod;
      case SortTarget::Value: return a.second.value < b.second.value;
    }
    return false;
  };
  // Sorts equal items by key. Does not use std::stable_sort, because clang warns about its implementation in libstdc++
  // 12.
  std::sort(found.begin(), found.end(), [&](const auto& a, const auto& b) {
    if (before(a, b) || before(b, a)) return r.order == SortOrder::Descend ? before(b, a) : before(a, b);
    return a.first < b.first;
  });
  if (limit > 0 && found.size() > limit) {
    found.resize(limit);
    out.more = true;
  }
  for (const auto& [key, row] : found) out.items.push_back({Blob(key), version_of(row)});
  return out;
}

bool Model::holds(const Compare& compare) const {
  bool any = false;
  for (const auto& [key, row] : tree) {
    if (!compare.range.contains(key)) continue;
    any = true;
    if (!row_holds(compare, row)) return false;
  }
  return any || (compare.target != CompareTarget::Value && row_holds(compare, Row{}));
}

bool Model::succeeds(const Txn& txn) const {
  return std::all_of(txn.compares.begin(), txn.compares.end(), [&](const Compare& c) { return holds(c); });
}

void Model::evaluate(const Txn& txn, std::map<const Txn*, bool>& succeeded) const {
  succeeded[&txn] = succeeds(txn);
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const Operation& operation : *branch) {
      if (const auto* nested = std::get_if<Txn>(&operation.what)) evaluate(*nested, succeeded);
    }
  }
}

std::optional<Failure> Model::failing_put(const Put& put) const {
  if ((put.ignore_value || put.ignore_lease) && !tree.contains(std::string(put.key))) {
    return Failure{.reason = Reason::KeyNotFound};
  }
  if (put.ignore_lease || put.lease.value == 0) return std::nullopt;
  const auto it = leases.find(put.lease.value);
  if (it == leases.end() || it->second.kind != put.lease_kind || put.lease_kind == LeaseKind::ZooKeeper ||
      it->second.ending) {
    return Failure{.reason = Reason::LeaseNotFound};
  }
  return std::nullopt;
}

// Returns the first failure in the branches that `txn` would run. Checks the puts if `puts` is set, otherwise the
// ranges.
Failure Model::check(const Txn& txn, bool puts) const {
  for (const Operation& operation : succeeds(txn) ? txn.success : txn.failure) {
    std::optional<Failure> failure;
    if (const auto* put = std::get_if<Put>(&operation.what); put != nullptr && puts) failure = failing_put(*put);
    if (const auto* range = std::get_if<Range>(&operation.what); range != nullptr && !puts)
      failure = range->revision.value < 0 && range->revision.value < compacted
                    ? Failure{.reason = Reason::RevisionCompacted, .compacted = Revision(compacted)}
                    : unreadable(range->revision.value);
    if (const auto* nested = std::get_if<Txn>(&operation.what)) failure = check(*nested, puts);
    if (failure && failure->reason != Reason::None) return *failure;
  }
  return {};
}

TxnResult Model::run_txn(const Txn& txn, const std::map<const Txn*, bool>& succeeded) {
  TxnResult out;
  out.succeeded = succeeded.at(&txn);
  for (const Operation& operation : out.succeeded ? txn.success : txn.failure) {
    OperationResult& one = out.results.emplace_back();
    if (const auto* p = std::get_if<Put>(&operation.what)) {
      VersionRef previous = put(*p);
      one.what = PutResult{p->want_previous ? previous : VersionRef()};
    } else if (const auto* d = std::get_if<DeleteRange>(&operation.what)) {
      DeleteResult result;
      result.deleted = remove(d->range, d->want_previous ? &result.previous : nullptr);
      one.what = std::move(result);
    } else if (const auto* r = std::get_if<Range>(&operation.what)) {
      one.what = range(*r, seen(), r->revision.value > 0 ? past.at(r->revision.value) : tree);
    } else {
      one.what = run_txn(std::get<Txn>(operation.what), succeeded);
    }
    one.revision = Revision(seen());
  }
  return out;
}

AlarmResult Model::change_alarm(const AlarmChange& a) {
  AlarmResult result;
  if (a.active) {
    if (a.kind == AlarmKind::None) return result;
    alarms.emplace(a.member, a.kind);
    result.changed.push_back(a);
    return result;
  }
  std::erase_if(alarms, [&](const auto& one) {
    const bool member = a.member == kNoMember || a.member == one.first;
    const bool gone = member && (a.kind == AlarmKind::None || a.kind == one.second);
    if (gone) result.changed.push_back({.member = one.first, .kind = one.second});
    return gone;
  });
  return result;
}

// ---- Znodes of the ZooKeeper view ----------------------------------------------------------------

namespace {

bool is_base(std::string_view path) { return path == kHiddenRoot || path == kQuotaZnode || path == kConfigZnode; }

bool grows_znodes(const ZnodeTxn& txn) {
  return std::any_of(txn.operations.begin(), txn.operations.end(), [](const ZnodeOperation& operation) {
    return std::holds_alternative<CreateZnode>(operation.what) || std::holds_alternative<SetZnode>(operation.what) ||
           std::holds_alternative<SetZnodeAcl>(operation.what);
  });
}

// The path of the parent; empty if `path` cannot have one.
std::string parent_text(std::string_view path) {
  if (path.find('\0') != std::string_view::npos || path.find('/') == std::string_view::npos) return {};
  const std::string parent(path.substr(0, path.rfind('/')));
  return parent.empty() ? "/" : parent;
}

}  // namespace

std::set<std::string> Model::all_znodes() const {
  std::set<std::string> out = znodes();
  out.insert({std::string(kHiddenRoot), std::string(kQuotaZnode), std::string(kConfigZnode)});
  for (const auto& [path, row] : hidden) out.insert(path);
  return out;
}

bool Model::exists(const std::string& path) const { return all_znodes().contains(path); }

Extra Model::extra(const std::string& path) const {
  if (const auto it = extras.find(path); it != extras.end()) return it->second;
  if (path != kConfigZnode) return {};
  const AclEntry entry{.permissions = perm::kRead, .scheme = "world", .id = "anyone"};
  return {.acl = encode_acl({&entry, 1}), .acl_version = -1};
}

const Row* Model::row(const std::string& path) const {
  const Tree& where = is_hidden(path) ? hidden : tree;
  const auto it = where.find(path);
  return it == where.end() ? nullptr : &it->second;
}

int64_t Model::data_version(const std::string& path) const { return row(path) == nullptr ? 0 : row(path)->version - 1; }

ZnodeStat Model::stat(const std::string& path) const {
  ZnodeStat out;
  if (const Row* const it = row(path)) {
    if (path != "/" && !is_base(path)) {
      out.created = Revision(it->create);
      out.created_at = WallTime{it->created};
    }
    out.modified = Revision(it->mod);
    out.modified_at = WallTime{it->modified};
    out.version = it->version - 1;
    out.owner = LeaseId(it->lease);
    out.data_bytes = static_cast<int64_t>(it->value.size());
  }
  const auto& counts = is_hidden(path) ? hidden_directories : directories;
  const auto counted = counts.find(path);
  const Directory children = counted == counts.end() ? Directory{} : counted->second;
  out.children_changed = std::max(out.created, children.changed);
  out.acl_version = extra(path).acl_version;
  out.children_ever = children.created;
  for (const std::string& znode : all_znodes()) out.children += znode != "/" && parent_of(znode) == path ? 1 : 0;
  return out;
}

bool Model::may(const std::string& path, uint32_t permission, const Header& header) const {
  return allows(extra(path).acl, header.principals, permission);
}

namespace {

std::string limits_of(const std::string& path) {
  return std::string(kQuotaZnode) + (path == "/" ? "" : path) + "/zookeeper_limits";
}

// The path of the quota that applies to `path`; empty if there is none.
std::string quota_over(const std::string& path, const Tree& limits) {
  for (std::string at = path;; at = std::string(parent_of(at))) {
    if (limits.contains(limits_of(at))) return at;
    if (at == "/") return {};
  }
}

}  // namespace

// Returns the number of znodes and the bytes of data that count towards the quota at `path`.
std::pair<int64_t, int64_t> Model::counted(const std::string& path, const Tree& limits) const {
  std::pair<int64_t, int64_t> out;
  for (const auto& [key, row] : tree) {
    if (!is_path(key) || is_hidden(key) || quota_over(key, limits) != path) continue;
    ++out.first;
    out.second += static_cast<int64_t>(row.value.size());
  }
  return out;
}

bool Model::fits(const std::string& path, int64_t znodes, int64_t bytes) const {
  if (!enforce_quotas || is_hidden(path)) return true;
  const std::string quota = quota_over(path, *limits_);
  if (quota.empty()) return true;
  const Quotas::Limits limits = parse_limits(limits_->at(limits_of(quota)).value);
  const auto [have_znodes, have_bytes] = counted(quota, *limits_);
  if (znodes != 0 && limits.hard_count >= 0 && have_znodes + znodes > limits.hard_count) return false;
  return bytes == 0 || limits.hard_bytes < 0 || have_bytes + bytes <= limits.hard_bytes;
}

Failure Model::run_znodes(const ZnodeTxn& txn, const Header& header, ZnodeTxnResult& result) {
  const Present as_it_was = *this;
  limits_ = &as_it_was.hidden;
  for (size_t i = 0; i < txn.operations.size(); ++i) {
    ZnodeTxnResult::Item& item = result.items.emplace_back();
    const Reason reason =
        std::visit([&](const auto& operation) { return run_one(operation, header, item); }, txn.operations[i].what);
    if (reason == Reason::None) continue;
    static_cast<Present&>(*this) = as_it_was;
    return {.reason = reason, .operation = static_cast<uint32_t>(i)};
  }
  return {};
}

void Model::write_znode(const std::string& path, std::string_view value, bool null, std::optional<int64_t> owner) {
  const bool existed = exists(path);
  const Row* const before = row(path);
  Row after = before != nullptr ? *before : Row{};
  if (before == nullptr) {
    after.create = revision + 1;
    after.created = stamp_;
    after.version = existed ? 1 : 0;
  }
  ++after.version;
  after.mod = revision + 1;
  after.modified = stamp_;
  after.lease = owner.value_or(after.lease);
  after.value = std::string(value);
  after.null = null;
  if (!is_hidden(path)) return set(path, after);
  touched = true;
  hidden[path] = after;
  if (!existed) count_child(hidden_directories, path, 1);
  note(existed ? ZnodeEvent::Type::Changed : ZnodeEvent::Type::Created, path);
}

Reason Model::run_one(const CreateZnode& create, const Header& header, ZnodeTxnResult::Item& item) {
  const std::string parent = parent_text(create.path);
  if (parent.empty()) return Reason::BadArguments;
  if (!exists(parent)) return Reason::ZnodeNotFound;
  if (!may(parent, perm::kCreate, header)) return Reason::PermissionDenied;
  item.path = create.path;
  if (create.sequential) item.path += fmt::format("{:010}", stat(parent).children_ever);
  if (!is_path(item.path)) return Reason::BadArguments;
  if (exists(item.path)) return Reason::ZnodeExists;
  if (stat(parent).owner != LeaseId(0)) return Reason::ZnodeIsEphemeral;
  if (create.ephemeral && header.session == LeaseId(0)) return Reason::BadArguments;
  if (!fits(item.path, 1, static_cast<int64_t>(create.value.size()))) return Reason::QuotaExceeded;
  if (!create.acl.empty() || create.kind != ZnodeKind::Ordinary) {
    extras[item.path] = {.acl = std::string(create.acl), .kind = create.kind, .ttl = create.ttl_ms};
  }
  write_znode(item.path, create.value, create.null_value, create.ephemeral ? header.session.value : 0);
  item.stat = stat(item.path);
  return Reason::None;
}

Reason Model::run_one(const DeleteZnode& del, const Header& header, ZnodeTxnResult::Item&) {
  const std::string path(del.path);
  const std::string parent = parent_text(path);
  if (parent.empty() || path == "/" || is_base(path)) return Reason::BadArguments;
  if (!exists(parent)) return Reason::ZnodeNotFound;
  if (!del.only_if_idle && !may(parent, perm::kDelete, header)) return Reason::PermissionDenied;
  if (!exists(path)) return Reason::ZnodeNotFound;
  if (del.expected != -1 && del.expected != data_version(path)) return Reason::VersionMismatch;
  if (stat(path).children > 0) return Reason::ZnodeHasChildren;
  const Extra what = extra(path);
  if (del.only_if_idle) {
    const bool used = what.kind == ZnodeKind::Container && stat(path).children_ever > 0;
    const bool late = what.kind == ZnodeKind::Ttl && largest_stamp > row(path)->modified + what.ttl;
    if (!used && !late) return Reason::VersionMismatch;
  }
  erase_znode(path);
  return Reason::None;
}

void Model::erase_znode(const std::string& path) {
  if (!is_hidden(path)) return set(path, std::nullopt);
  touched = true;
  note(ZnodeEvent::Type::Deleted, path);
  hidden.erase(path);
  hidden_directories.erase(path);
  extras.erase(path);
  count_child(hidden_directories, path, -1);
}

Reason Model::run_one(const SetZnode& set, const Header& header, ZnodeTxnResult::Item& item) {
  const std::string path(set.path);
  if (!is_path(path)) return Reason::BadArguments;
  if (!exists(path)) return Reason::ZnodeNotFound;
  if (!may(path, perm::kWrite, header)) return Reason::PermissionDenied;
  const Row* const before = row(path);
  const int64_t had = before == nullptr ? 0 : static_cast<int64_t>(before->value.size());
  if (!fits(path, before == nullptr && path != "/" ? 1 : 0, static_cast<int64_t>(set.value.size()) - had)) {
    return Reason::QuotaExceeded;
  }
  if (set.expected != -1 && set.expected != data_version(path)) return Reason::VersionMismatch;
  write_znode(path, set.value, set.null_value, std::nullopt);
  item.stat = stat(path);
  return Reason::None;
}

Reason Model::run_one(const SetZnodeAcl& set, const Header& header, ZnodeTxnResult::Item& item) {
  const std::string path(set.path);
  if (!is_path(path)) return Reason::BadArguments;
  if (!exists(path)) return Reason::ZnodeNotFound;
  if (!may(path, perm::kAdmin, header)) return Reason::PermissionDenied;
  Extra what = extra(path);
  if (set.expected != -1 && set.expected != what.acl_version) return Reason::VersionMismatch;
  what.acl = std::string(set.acl);
  ++what.acl_version;
  extras[path] = what;
  touched = true;
  item.stat = stat(path);
  return Reason::None;
}

Reason Model::run_one(const CheckZnode& check, const Header& header, ZnodeTxnResult::Item&) {
  const std::string path(check.path);
  if (!is_path(path)) return Reason::BadArguments;
  if (!exists(path)) return Reason::ZnodeNotFound;
  if (!may(path, perm::kRead, header)) return Reason::PermissionDenied;
  return check.expected == -1 || check.expected == data_version(path) ? Reason::None : Reason::VersionMismatch;
}

Failure Model::refuse(const Command& command) const {
  const Body& body = command.body;
  const auto alarmed = [&](AlarmKind kind) {
    return std::any_of(alarms.begin(), alarms.end(), [kind](const auto& a) { return a.second == kind; });
  };
  const bool repairs = std::holds_alternative<Nothing>(body) || std::holds_alternative<Range>(body) ||
                       std::holds_alternative<LeaseCheckpoint>(body) || std::holds_alternative<AlarmChange>(body) ||
                       std::holds_alternative<SettingsChange>(body);
  const auto* znodes = std::get_if<ZnodeTxn>(&body);
  if (znodes != nullptr && command.header.session != LeaseId(0)) {
    const auto session = leases.find(command.header.session.value);
    if (session == leases.end() || session->second.kind != LeaseKind::ZooKeeper || session->second.ending) {
      return {.reason = Reason::SessionExpired};
    }
    if (session->second.generation != command.header.attach_generation) return {.reason = Reason::SessionMoved};
  }
  if (alarmed(AlarmKind::Corrupt) && !repairs) return {.reason = Reason::CorruptCluster};
  const auto* txn = std::get_if<Txn>(&body);
  const bool grows = std::holds_alternative<Put>(body) || std::holds_alternative<LeaseGrant>(body) ||
                     (znodes != nullptr && grows_znodes(*znodes)) || (txn != nullptr && puts_in(*txn));
  return {.reason = alarmed(AlarmKind::NoSpace) && grows ? Reason::NoSpace : Reason::None};
}

Failure Model::run(const Command& command, Reply& reply) {
  const Body& body = command.body;
  if (const Failure refused = refuse(command)) return refused;
  if (const auto* p = std::get_if<Put>(&body)) {
    const Put lease_only{.key = p->key, .value = {}, .lease = p->ignore_lease ? LeaseId(0) : p->lease};
    if (const auto failure = failing_put(lease_only)) return *failure;
    if (const auto failure = failing_put(*p)) return *failure;
    VersionRef previous = put(*p);
    reply.result = PutResult{p->want_previous ? previous : VersionRef()};
  } else if (const auto* d = std::get_if<DeleteRange>(&body)) {
    DeleteResult result;
    result.deleted = remove(d->range, d->want_previous ? &result.previous : nullptr);
    reply.result = std::move(result);
  } else if (const auto* r = std::get_if<Range>(&body)) {
    if (const auto failure = unreadable(r->revision.value)) return *failure;
    reply.result = range(*r, revision, r->revision.value > 0 ? past.at(r->revision.value) : tree);
  } else if (const auto* txn = std::get_if<Txn>(&body)) {
    for (const bool puts : {true, false}) {
      if (const Failure failure = check(*txn, puts)) return failure;
    }
    std::map<const Txn*, bool> succeeded;
    evaluate(*txn, succeeded);
    reply.result = run_txn(*txn, succeeded);
  } else if (const auto* c = std::get_if<Compact>(&body)) {
    if (c->revision.value <= compacted) return {.reason = Reason::RevisionCompacted, .compacted = Revision(compacted)};
    if (c->revision.value > revision) return {.reason = Reason::RevisionInFuture};
    compacted = c->revision.value;
  } else if (const auto* a = std::get_if<AlarmChange>(&body)) {
    reply.result = change_alarm(*a);
  } else if (const auto* s = std::get_if<SettingsChange>(&body)) {
    if (s->min_lease_ttl_ms > 0) min_ttl = s->min_lease_ttl_ms;
    if (s->enforce_znode_quotas != 0) enforce_quotas = s->enforce_znode_quotas > 0;
    if (s->lease_keys_at_once > 0) lease_keys_at_once = s->lease_keys_at_once;
  } else if (const auto* znodes = std::get_if<ZnodeTxn>(&body)) {
    ZnodeTxnResult result;
    const Failure failure = run_znodes(*znodes, command.header, result);
    if (failure) return failure;
    reply.result = std::move(result);
  } else {
    return run_leases(body, reply);
  }
  return {};
}

Lease* Model::usable(LeaseId id, LeaseKind kind) {
  const auto it = leases.find(id.value);
  return it == leases.end() || it->second.kind != kind || it->second.ending ? nullptr : &it->second;
}

// Deletes at most lease_keys_at_once keys of the lease. Marks the lease as ending if keys remain (core L4b), and
// deletes the lease otherwise.
void Model::delete_owned(LeaseId id) {
  Lease& lease = leases.at(id.value);
  int64_t left = lease_keys_at_once;
  for (const std::string& key : keys_of(id.value)) {
    if (left-- == 0) {
      lease.ending = true;
      lease.remaining = 0;
      return;
    }
    if (lease.kind == LeaseKind::ZooKeeper) {
      erase_znode(key);
    } else {
      set(key, std::nullopt);
    }
  }
  leases.erase(id.value);
}

Failure Model::run_leases(const Body& body, Reply& reply) {
  if (const auto* g = std::get_if<LeaseGrant>(&body)) {
    if (g->ttl_ms > 9'000'000'000'000) return {.reason = Reason::LeaseTtlTooLarge};
    if (leases.contains(g->id.value)) return {.reason = Reason::LeaseExists};
    const int64_t ttl = std::max<int64_t>(g->ttl_ms, g->kind == LeaseKind::Etcd ? min_ttl : 1);
    const uint64_t generation = g->kind == LeaseKind::ZooKeeper ? 1 : 0;
    leases[g->id.value] = {g->kind, ttl, 0, generation};
    reply.result = LeaseGrantResult{g->id, ttl, generation};
  } else if (const auto* v = std::get_if<LeaseRevoke>(&body)) {
    const Lease* const lease = usable(v->id, v->kind);
    if (lease == nullptr) return {.reason = Reason::LeaseNotFound};
    if (v->generation != 0 && v->generation != lease->generation) return {.reason = Reason::SessionMoved};
    delete_owned(v->id);
  } else if (const auto* cleanup = std::get_if<LeaseCleanup>(&body)) {
    const auto it = leases.find(cleanup->id.value);
    if (it == leases.end() || !it->second.ending) return {.reason = Reason::LeaseNotFound};
    delete_owned(cleanup->id);
  } else if (const auto* k = std::get_if<LeaseCheckpoint>(&body)) {
    for (const auto& item : k->items) {
      const auto it = leases.find(item.id.value);
      if (it == leases.end() || it->second.ending) continue;
      it->second.remaining = item.remaining_ms > 0 && item.remaining_ms < it->second.ttl ? item.remaining_ms : 0;
    }
  } else {
    return run_sessions(body, reply);
  }
  return {};
}

Failure Model::run_sessions(const Body& body, Reply& reply) {
  if (const auto* open = std::get_if<SessionOpen>(&body)) {
    int64_t id = 0;
    while (id == 0 || leases.contains(id)) {
      id = static_cast<int64_t>((uint64_t{open->member_number} << 56) + (uint64_t{open->salt} << 32) + ++allocated);
    }
    leases[id] = {LeaseKind::ZooKeeper, std::max<int64_t>(open->ttl_ms, 1), 0, 1};
    reply.result = LeaseGrantResult{LeaseId(id), leases[id].ttl, 1};
  } else if (const auto* attach = std::get_if<SessionAttach>(&body)) {
    Lease* const session = usable(attach->id, LeaseKind::ZooKeeper);
    if (session == nullptr) return {.reason = Reason::SessionExpired};
    if (attach->ttl_ms > 0) session->ttl = attach->ttl_ms;
    session->remaining = 0;
    reply.result = LeaseGrantResult{attach->id, session->ttl, ++session->generation};
  }
  return {};
}

Reply Model::apply(const Command& command) {
  stamp_ = command.header.stamp.ms;
  largest_stamp = std::max(largest_stamp, stamp_);
  touched = false;
  pending.clear();
  events.clear();
  Reply reply;
  reply.failure = run(command, reply);
  if (touched) {
    ++revision;
    std::erase_if(pending, [](const Changed& c) { return !c.before && !c.after; });
    history[revision] = pending;
    stamps[revision] = largest_stamp;
    past[revision] = tree;
  }
  reply.revision = Revision(revision);
  return reply;
}

}  // namespace witan::store::model
