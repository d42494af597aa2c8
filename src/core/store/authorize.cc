// Two layers protect a key, and a caller other than root must pass both:
//   rights  of the caller's user or token, from etcd's roles and Consul's policies (core/auth/rights.h)
//   ACLs    of ZooKeeper, because a key such as "/a/b" is also a znode, and another API must not bypass its ACL
// rights() is null while access control is off. From kFeatureOfBindingAcls on, the second layer also applies then.
//
// A *trial* is a dry run of access control, which reports the rights that callers lack. Therefore a failed check
// returns overlook(), which is false normally. In a trial, overlook() records the right and lets the check continue.
//
// The checks run at apply, so they must give the same result when a log is replayed. Therefore newer rules depend on
// the feature level of the state (core C5).
#include "core/store/authorize.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <variant>

#include "core/auth/check_status.h"
#include "core/store/acl.h"
#include "core/store/state.h"

namespace witan::store {

using auth::Resource;
using auth::Verb;

namespace {

template <class T, class... Listed>
constexpr bool is_one_of = (std::is_same_v<T, Listed> || ...);

// True if `range` can contain a direct child of the znode whose path is the first `length` bytes of range.begin. The
// next byte must be at most '/'. For the znode "/a", a range can begin in three places:
//   "/a-"     before all children: the range must extend beyond "/a/"
//   "/a/b"    at a child
//   "/a/b/c"  below a child: the range must extend beyond the subtree "/a/b/"
bool reaches_children(const KeyRangeView& range, size_t length) {
  if (range.end.empty()) return true;
  if (range.begin[length] != '/') return range.end > std::string(range.begin.substr(0, length)) + '/';
  const size_t slash = range.begin.find('/', length + 1);
  return slash == std::string_view::npos || range.end > auth::end_of_prefix(range.begin.substr(0, slash + 1));
}

bool is_only_for_root(const State& state, Verb verb, const KeyRangeView& range) {
  return verb == Verb::Write && state.level() >= kFeatureOfNarrowRights && has_member_settings(range);
}

KeyRangeView one_key(std::string_view key) { return {.begin = key, .single = true}; }

// Whether the ACLs of znodes bind a caller of another API while access control is off. They do not bind the member.
// During a trial the APIs identify their callers, so an operator can then repair protected znodes as root.
bool is_bound_without_access_control(const State& state, std::span<const std::string_view> principals, WallTime now) {
  if (state.level() < kFeatureOfBindingAcls) return false;
  const std::string_view subject = auth::subject_of(principals);
  if (subject == auth::kMemberSubject || subject == kSuperPrincipal) return false;
  const auth::Judge& judge = state.access.judge();
  return !judge.on_trial() || !judge.standing_if_enabled(subject, now).rights->is_root();
}

}  // namespace

bool may_write_znode(const State& state, const auth::Rights& rights, std::string_view path) {
  if (rights.is_root()) return true;
  return rights.allows(Resource::Key, Verb::Write, path) && !is_only_for_root(state, Verb::Write, one_key(path));
}

// ZooKeeper's clients create each ancestor of a path, so a user of the prefix "/apps/shop/" must be able to create
// "/apps" and "/apps/shop".
bool may_create_parent(const State& state, const auth::Rights& rights, const CreateZnode& create) {
  if (state.level() < kFeatureOfNarrowRights || has_member_settings(one_key(create.path))) return false;
  if (create.ephemeral || create.sequential || !create.value.empty()) return false;
  const std::string begin = std::string(create.path) + '/';
  const std::string end = auth::end_of_prefix(begin);
  // An ACL decides who may create children, so a parent that other callers share must stay open.
  if (!create.acl.empty()) return rights.allows(Resource::Key, Verb::Write, auth::Names{begin, end});
  return rights.allows_some(Resource::Key, Verb::Write, {begin, end});
}

bool acl_allows(const auth::Rights* rights, std::span<const std::string_view> principals, uint32_t permissions,
                std::string_view acl) {
  return (rights != nullptr && rights->is_root()) || allows(acl, principals, permissions);
}

Permit::Permit(const State& state, std::span<const std::string_view> principals, WallTime now)
    : state_(state), principals_(principals), now_(now) {
  const auth::Judge& judge = state.access.judge();
  if (judge.enabled()) standing_ = judge.standing(auth::subject_of(principals), now);
}

Permit::Permit(const State& state, std::span<const std::string_view> principals, WallTime now,
               auth::MissingRights& missing)
    : state_(state), principals_(principals), now_(now),
      standing_(state.access.judge().standing_if_enabled(auth::subject_of(principals), now)), missing_(&missing) {}

bool Permit::is_user() const {
  if (rights() == nullptr || (standing_.known && standing_.owner != auth::kAnonymousOwner)) return true;
  return rights()->allows_some(Resource::Key, Verb::Read, {}) ||
         rights()->allows_some(Resource::Key, Verb::Write, {}) || overlook(auth::kMissingUser, one_key("leases"));
}

bool Permit::allows(const Header& header, const Body& body) const {
  if (rights() == nullptr) {
    // Only the ACLs of znodes can deny a command then, so only the commands that name keys are checked.
    return std::visit(
        [this]<class T>(const T& what) {
          if constexpr (is_one_of<T, Put, DeleteRange, Range, Txn>) {
            return allows(what);
          } else if constexpr (std::is_same_v<T, Revert>) {
            return std::ranges::all_of(what.keys, [this](const RevertedKey& item) { return allows(item); });
          } else {
            return true;
          }
        },
        body);
  }
  if (rights()->is_unlimited()) return true;
  // The service registry writes internal keys for its callers. Its commands list the rights to check instead, such as
  // the right to write a service. This check precedes the test for root, because a denial also binds root (core C6).
  const bool can_list_needs = std::holds_alternative<Txn>(body) || std::holds_alternative<LeaseGrant>(body);
  if (can_list_needs && !header.needs.empty()) {
    return std::ranges::all_of(header.needs, [this](const auth::Need& need) { return meets(need); });
  }
  if (rights()->is_root()) return true;
  return std::visit(
      [&]<class T>(const T& what) {
        if constexpr (is_one_of<T, Put, DeleteRange, Range, Txn>) {
          return allows(what);
        } else if constexpr (std::is_same_v<T, LeaseGrant>) {
          return what.kind == LeaseKind::Etcd && is_user();
        } else if constexpr (std::is_same_v<T, LeaseRevoke>) {
          // A ZooKeeper session may close only itself. Revoking any other lease counts as deleting its keys.
          if (what.kind == LeaseKind::ZooKeeper) return what.id == header.session;
          return is_user() && allows_keys_of(Verb::Write, what.id);
        } else if constexpr (is_one_of<T, ZnodeTxn, ZnodeReads>) {
          // Each operation on a znode is checked when it runs, because the reply names the failed operation.
          if (missing_ != nullptr) try_out(what);
          return true;
        } else if constexpr (std::is_same_v<T, Revert>) {
          return std::ranges::all_of(what.keys, [this](const RevertedKey& item) { return allows(item); });
        } else if constexpr (std::is_same_v<T, Compact>) {
          return state_.level() >= kFeatureOfGrants && standing_.may_compact();
        } else if constexpr (std::is_same_v<T, BackupNote>) {
          return state_.level() >= kFeatureOfGrants && standing_.may_back_up();
        } else if constexpr (std::is_same_v<T, RestoreStep>) {
          return what.kind == RestoreStep::Kind::Promote && allows(Verb::Write, one_key(what.key));
        } else if constexpr (std::is_same_v<T, AlarmChange>) {
          return overlook(auth::kMissingRoot, one_key("Alarm"));
        } else {
          // A ZooKeeper client needs a session before it can log in.
          // All remaining commands need root.
          return is_one_of<T, SessionOpen, SessionAttach>;
        }
      },
      body);
}

// ---- Keys

bool Permit::allows(Verb verb, const KeyRangeView& range) const {
  if (rights() == nullptr) {
    return state_.znode_rows.empty() || !is_bound_without_access_control(state_, principals_, now_) ||
           acls_allow(verb, range);
  }
  if (rights()->is_root()) return true;
  if (!rights()->allows(Resource::Key, verb, auth::Names{range.begin, range.end, range.single})) {
    // A trial does not know the API's principals, and assumes that the program asks as the library does.
    const bool reads_status = missing_ != nullptr || std::ranges::contains(principals_, auth::kCheckStatusReader);
    const bool gets_status = verb == Verb::Read && reads_status &&
                             auth::may_read_check_status(*rights(), {range.begin, range.end, range.single});
    if (!gets_status) return overlook(verb, range);
  }
  if (is_only_for_root(state_, verb, range)) return overlook(auth::kMissingRoot, range);
  return acls_allow(verb, range) || overlook(auth::kMissingAcl, range);
}

bool Permit::allows_past(const KeyRangeView& range, Revision since) const {
  if (rights() == nullptr ? !is_bound_without_access_control(state_, principals_, now_) : rights()->is_root())
    return true;
  return allows(Verb::Read, range) && state_.former_acls.are_readable(range, since, principals_);
}

// A count of no keys returns only the revision, which the client library needs whatever its rights are.
bool Permit::allows(const Range& range) const {
  const KeyRangeView& keys = range.range;
  const bool is_empty_range = !keys.single && !keys.end.empty() && keys.end == keys.begin;
  if (range.count_only && is_empty_range) return true;
  // A read of the past also sees the znodes that were deleted after its revision, so their ACLs apply, too.
  const bool is_past = range.revision > Revision(0) && range.revision < state_.revision;
  return is_past ? allows_past(range.range, range.revision + 1) : allows(Verb::Read, range.range);
}

bool Permit::allows(const Put& put) const {
  const KeyRangeView key{.begin = put.key, .single = true};
  return allows(Verb::Write, key) && (!put.want_previous || allows(Verb::Read, key)) && may_use(put.lease);
}

bool Permit::allows(const DeleteRange& erase) const {
  return allows(Verb::Write, erase.range) && (!erase.want_previous || allows(Verb::Read, erase.range));
}

bool Permit::allows(const RevertedKey& item) const {
  if (!allows(Verb::Write, one_key(item.key))) return false;
  if (rights() == nullptr && !is_bound_without_access_control(state_, principals_, now_)) return true;
  if ((item.deletes && !item.sets_acl) || !is_znode(item.key)) return true;
  const auto is_allowed = [&](const RevertedParent& parent) {
    return parent.acl.empty() || allows_parent_acl(item.key.substr(0, parent.length));
  };
  if (state_.level() >= kFeatureOfParentUndo && !std::ranges::all_of(item.parents, is_allowed)) return false;
  const Blob present = state_.znode_rows.acl_of(item.key);
  return present.view() == item.acl || acl_allows(rights(), principals_, perm::kAdmin, present);
}

bool Permit::allows_parent_acl(std::string_view path) const {
  if (rights() == nullptr || may_write_znode(state_, *rights(), path)) return true;
  const std::string begin = std::string(path) + '/';
  const std::string end = auth::end_of_prefix(begin);
  return rights()->allows(Resource::Key, Verb::Write, auth::Names{begin, end}) || overlook(Verb::Write, one_key(path));
}

// Checks both branches, because the choice of the branch reveals the state.
bool Permit::allows(const Txn& txn) const {
  const auto readable = [this](const Compare& compare) { return allows(Verb::Read, compare.range); };
  const auto allowed = [this](const Operation& operation) {
    return std::visit([this](const auto& what) { return allows(what); }, operation.what);
  };
  return std::ranges::all_of(txn.compares, readable) && std::ranges::all_of(txn.success, allowed) &&
         std::ranges::all_of(txn.failure, allowed);
}

bool Permit::meets(const auth::Need& need) const {
  const auth::RightsPtr held =
      need.subject.empty() ? standing_.rights : state_.access.judge().standing(need.subject, now_).rights;
  if (!need.is_met_by(*held)) return false;
  if (need.resource != Resource::Entry || rights()->is_root()) return true;
  // An entry of Consul's KV store is also a key of the tree, so the ACLs of znodes apply to the entry.
  const std::string key = need.root + need.name;
  return acls_allow(need.verb, {key, need.prefix ? auth::end_of_prefix(key) : "", !need.prefix});
}

// ---- Leases

bool Permit::allows_keys_of(Verb verb, LeaseId lease) const {
  if (rights() == nullptr || rights()->is_root()) return true;
  // A mirror attaches many keys to a lease that another user may have granted. One check of their whole span spares
  // each put the walk. A trial needs the walk, because it reports each missing right.
  constexpr size_t kManyKeys = 64;
  const auto outer = state_.leases.outer_keys(lease, kManyKeys);
  if (outer && missing_ == nullptr && state_.level() >= kFeatureOfGrants) {
    const std::string end = std::string(outer->second.view()) + '\0';
    if (allows(verb, {.begin = outer->first.view(), .end = end})) return true;
  }
  return state_.leases.all_keys(lease,
                                [&](std::string_view key) { return allows(verb, {.begin = key, .single = true}); });
}

// The test of the owner comes first, so that the cost of a put does not grow with the keys of the caller's lease.
bool Permit::may_use(LeaseId lease) const {
  const LeaseRow* const row = rights() == nullptr || lease == LeaseId(0) ? nullptr : state_.leases.find(lease);
  return row == nullptr || row->owner == standing_.owner || allows_keys_of(Verb::Write, lease);
}

bool has_revoked_holder(const State& state, LeaseId session) {
  const auth::Judge& judge = state.access.judge();
  const LeaseRow* const row =
      state.level() >= kFeatureOfGrants && judge.enabled() ? state.leases.find(session) : nullptr;
  // A subject of the greatest length may have been cut, and would then look like a deleted user.
  return row != nullptr && row->holder.subject().size() < LeaseHolder::kMaxSubject &&
         judge.is_revoked(row->holder.subject());
}

// ---- Trials

bool Permit::overlook(Verb verb, const KeyRangeView& range) const {
  if (missing_ == nullptr) return false;
  // A lease may have a million keys. The result false at this limit ends the caller's loop over the keys.
  constexpr size_t kMaxMissing = 128;
  missing_->push_back(auth::missing_right(Resource::Key, verb, {range.begin, range.end, range.single}));
  return missing_->size() < kMaxMissing;
}

bool Permit::overlook(const char* right, const KeyRangeView& range) const {
  if (missing_ == nullptr) return false;
  missing_->push_back({right, auth::describe_names({range.begin, range.end, range.single})});
  return true;
}

// The ACLs of znodes bind ZooKeeper's clients without access control, too, so only the rights are tried.
void Permit::try_out(const ZnodeTxn& txn) const {
  const auto try_operation = [this]<class T>(const T& what) {
    if constexpr (std::is_same_v<T, CreateZnode>) {
      // Creating a visible, existing znode fails with "node exists" with or without the right, so nothing is reported.
      const bool is_known =
          may_see(*rights(), what.path, ZnodePart::Existence) && state_.znodes().find(what.path).exists;
      if (is_known && !what.sequential) return;
      if (may_create_parent(state_, *rights(), what)) return;
    }
    if constexpr (std::is_same_v<T, CheckZnode>) {
      if (!rights()->allows(Resource::Key, Verb::Read, what.path)) overlook(Verb::Read, one_key(what.path));
    } else if constexpr (!std::is_same_v<T, RefuseZnode>) {
      if (!may_write_znode(state_, *rights(), what.path)) overlook(Verb::Write, one_key(what.path));
    }
  };
  for (const ZnodeOperation& operation : txn.operations) std::visit(try_operation, operation.what);
}

void Permit::try_out(const ZnodeReads& reads) const {
  for (const ZnodeRead& read : reads.reads) {
    if (read.query == ZnodeQuery::Ephemerals || may_see(*rights(), read.path, part_of(read.query))) continue;
    missing_->push_back(right_to_see(read.path, part_of(read.query)));
  }
}

// ---- The ACLs of znodes, for callers of other APIs

// Checks the ACLs of the znodes in the range, and for a write also those of their parents. A write of another API may
// create, change or delete a key. ZooKeeper demands WRITE on the znode for a change, and CREATE or DELETE on its
// parent. The only write of a whole range is a deletion, and each znode in the range may be a parent, so each needs
// DELETE.
bool Permit::acls_allow(Verb verb, const KeyRangeView& range) const {
  const ZnodeTable::Rows& rows = state_.znode_rows.rows();
  if (rows.size() == 0) return true;
  const auto permits = [&](std::string_view key, const ZnodeRow& row) {
    if (is_hidden(key)) return true;  // a key below "/zookeeper" is not the znode of that name (core T5)
    if (verb != Verb::Write) return store::allows(row.acl, principals_, perm::kRead);
    return store::allows(row.acl, principals_, perm::kWrite) &&
           (range.single || store::allows(row.acl, principals_, perm::kDelete));
  };
  if (const ZnodeRow* const first = rows.find(range.begin); first != nullptr && !permits(range.begin, *first)) {
    return false;
  }
  for (auto row = rows.upper_bound(range.begin); row != rows.end() && range.contains(row->first); ++row) {
    if (!permits(row->first, row->second)) return false;
  }
  if (verb != Verb::Write) return true;
  if (range.single)
    return parent_allows(range.begin, state_.znodes().exists(range.begin) ? perm::kDelete : perm::kCreate);
  // A parent outside of the range is a prefix of range.begin; the length 0 means the root. If the byte after a prefix
  // is above '/', the range begins after all children of that prefix.
  for (size_t length = 0; length < range.begin.size(); ++length) {
    const auto next = static_cast<unsigned char>(range.begin[length]);
    if (next > '/' || (length == 0 && next != '/')) continue;
    const Blob acl = state_.znode_rows.acl_of(length == 0 ? "/" : range.begin.substr(0, length));
    if (!store::allows(acl, principals_, perm::kDelete) && reaches_children(range, length)) return false;
  }
  return true;
}

// A put creates missing parents implicitly (core T2), so the ACL of the nearest existing ancestor decides.
bool Permit::parent_allows(std::string_view key, uint32_t permission) const {
  if (!is_znode(key) || key == "/") return true;
  std::string_view parent = parent_of(key);
  while (!state_.znodes().exists(parent)) parent = parent_of(parent);
  return store::allows(state_.znode_rows.acl_of(parent), principals_, permission);
}

}  // namespace witan::store
