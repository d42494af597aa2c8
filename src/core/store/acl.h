// Access lists of znodes of the ZooKeeper view: {permissions, scheme, id} entries, encoded as one string.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/auth/rights.h"
#include "core/auth/trial.h"
#include "core/store/command.h"

namespace witan::store {

// ZooKeeper's permission bits.
namespace perm {
inline constexpr uint32_t kRead = 1;
inline constexpr uint32_t kWrite = 2;
inline constexpr uint32_t kCreate = 4;
inline constexpr uint32_t kDelete = 8;
inline constexpr uint32_t kAdmin = 16;
inline constexpr uint32_t kAll = 31;
}  // namespace perm

struct AclEntry {
  uint32_t permissions = 0;
  std::string_view scheme;
  std::string_view id;
  friend bool operator==(const AclEntry&, const AclEntry&) = default;
};

// Appends one entry to an encoded list. Use encode_acl() for whole lists, because it encodes the list that allows
// everything to everybody ("world:anyone", all permissions) as the empty string. Most znodes have that list.
void append_acl_entry(std::string& acl, const AclEntry& entry);
// Encodes the entries in order, without duplicates.
std::string encode_acl(std::span<const AclEntry> entries);

// Reads an encoded list. The empty string gives the one entry "world:anyone" with all permissions. Stops at the first
// malformed entry.
class AclReader {
 public:
  explicit AclReader(std::string_view acl) : rest_(acl), open_(acl.empty()) {}
  std::optional<AclEntry> next();
  // True if the whole list was read and is well-formed.
  bool ok() const { return rest_.empty(); }

 private:
  std::string_view rest_;
  bool open_;
};
bool is_acl(std::string_view acl);

// A principal with every permission on every znode.
inline constexpr std::string_view kSuperPrincipal = "super:";

// Whether one of `principals` ("scheme:id") has any of the bits `permissions` under `acl`. Ids of scheme "ip" in a list
// may end in "/bits". The principal "sasl:super" matches every entry of scheme "sasl". The subject of a user
// (core/auth/judge.h) matches the entries of the schemes "digest", "sasl" and "x509" that have the user's name.
bool allows(std::string_view acl, std::span<const std::string_view> principals, uint32_t permissions);

// The parts of a znode that rights protect differently.
enum class ZnodePart : uint8_t {
  Existence,  // and its Stat: needs the right to read its key, or any right below it, so that clients find parents
  Data,       // and its ACL: needs the right to read its key
  Children,   // needs the right to read all keys below it
};
// All callers may read /zookeeper/config, because clients follow the members by it.
bool may_see(const auth::Rights& rights, std::string_view path, ZnodePart part);
// The right that a caller lacks if may_see() is false.
auth::MissingRight right_to_see(std::string_view path, ZnodePart part);
ZnodePart part_of(ZnodeQuery query);

// True if the range has a key that steers the members: the settings of the registry, the trust domain of the primary
// datacenter, or the mark of a restore. From kFeatureOfNarrowRights on, only root may write these keys.
bool has_member_settings(const KeyRangeView& range);

}  // namespace witan::store
