// Permit: the access check of every API (core C6). A command is judged when it is applied, and a read where it runs.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/auth/judge.h"
#include "core/auth/trial.h"
#include "core/store/command.h"
#include "core/store/types.h"

namespace witan::store {

struct State;

// The rights of one caller in one state. Both must outlive the permit, and no command may be applied meanwhile.
class Permit {
 public:
  // `now` decides whether a token has expired.
  Permit(const State& state, std::span<const std::string_view> principals, WallTime now);
  // A permit for a trial judges as if access control were on. It appends the rights that the caller lacks to
  // `missing`, which must outlive the permit. Its verdicts mean nothing.
  Permit(const State& state, std::span<const std::string_view> principals, WallTime now, auth::MissingRights& missing);

  // Judges everything except the operations on znodes, which fail one by one.
  bool allows(const Header& header, const Body& body) const;
  // Needs the right on all keys of the range, and the permission of all znodes in it that have an ACL.
  bool allows(auth::Verb verb, const KeyRangeView& range) const;
  // The right to read the range, and the permission of the znodes in it that were deleted at `since` or later.
  bool allows_past(const KeyRangeView& range, Revision since) const;
  // The right to write the key, and the permission to change its access list if that differs.
  // From level 11 on, also allows_parent_acl() for each parent that has an access list in `item`.
  bool allows(const RevertedKey& item) const;
  // An access list on a parent binds all writers below it. So it needs the right to write the path, or all keys below.
  bool allows_parent_acl(std::string_view path) const;
  // The right on all keys of a lease.
  bool allows_keys_of(auth::Verb verb, LeaseId lease) const;
  // True if the caller owns the lease, or may write its keys.
  bool may_use(LeaseId lease) const;
  // False for a stale login, and for a caller without credentials who has no right on any key.
  bool is_user() const;

  // Null while access control is off.
  const auth::Rights* rights() const { return standing_.rights.get(); }
  const auth::Standing& standing() const { return standing_; }

 private:
  bool allows(const Put& put) const;
  bool allows(const DeleteRange& erase) const;
  bool allows(const Range& range) const;
  bool allows(const Txn& txn) const;
  // Each operation on znodes is judged where it runs, so these two are only for a trial.
  void try_out(const ZnodeTxn& txn) const;
  void try_out(const ZnodeReads& reads) const;
  // The verdict for a missing right: false. A trial notes the right and returns true, so that the check goes on.
  bool overlook(auth::Verb verb, const KeyRangeView& range) const;
  bool overlook(const char* right, const KeyRangeView& range) const;
  bool meets(const auth::Need& need) const;
  bool acls_allow(auth::Verb verb, const KeyRangeView& range) const;
  bool parent_allows(std::string_view key, uint32_t permission) const;

  const State& state_;
  const std::span<const std::string_view> principals_;
  const WallTime now_;
  auth::Standing standing_;
  auth::MissingRights* missing_ = nullptr;  // not null in a trial
};

// True if the last login of a ZooKeeper session was revoked. Such a session is neither renewed nor attached (core L6b).
bool has_revoked_holder(const State& state, LeaseId session);

// Whether `rights` allow a write to the key of a znode.
bool may_write_znode(const State& state, const auth::Rights& rights, std::string_view path);
// Whether a caller without that right may create the znode as an empty parent of keys that the caller may write.
bool may_create_parent(const State& state, const auth::Rights& rights, const CreateZnode& create);

// Whether `principals` have any of the bits `permissions` under the access list of a znode. `rights` may be null.
bool acl_allows(const auth::Rights* rights, std::span<const std::string_view> principals, uint32_t permissions,
                std::string_view acl);

}  // namespace witan::store
