// Permit: the access check of every API (core C6). A command is judged when it is applied, and a read where it runs.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "auth/judge.h"
#include "store/command.h"
#include "store/types.h"

namespace witan::store {

struct State;

// The rights of one caller in one state. Both must outlive the permit, and no command may be applied meanwhile.
class Permit {
 public:
  // `now` decides whether a token has expired.
  Permit(const State& state, std::span<const std::string_view> principals, WallTime now);

  // Judges everything except the operations on znodes, which fail one by one.
  bool allows(const Header& header, const Body& body) const;
  // Needs the right on all keys of the range, and the permission of all znodes in it that have an ACL.
  bool allows(auth::Verb verb, const KeyRangeView& range) const;
  // The right to read the range, and the permission of the znodes in it that were deleted at `since` or later.
  bool allows_past(const KeyRangeView& range, Revision since) const;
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
  bool meets(const auth::Need& need) const;
  bool acls_allow(auth::Verb verb, const KeyRangeView& range) const;
  bool parent_allows(std::string_view key, uint32_t permission) const;

  const State& state_;
  const std::span<const std::string_view> principals_;
  const WallTime now_;
  auth::Standing standing_;
};

// Whether `principals` have any of the bits `permissions` under the access list of a znode. `rights` may be null.
bool acl_allows(const auth::Rights* rights, std::span<const std::string_view> principals, uint32_t permissions,
                std::string_view acl);

}  // namespace witan::store
