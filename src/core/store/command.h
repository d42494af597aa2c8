// Command: the content of one log entry (core C), neutral to protocols, in protobuf's wire format. command.proto
// describes the format; command_test.cc parses encoded commands with the generated classes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "core/auth/rights.h"
#include "core/store/name_list.h"
#include "core/store/recovery_commands.h"
#include "core/store/restore_record.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/member_id.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::store {

// ---- Operations -----------------------------------------------------------------------------------
// Views point into the bytes that were decoded, or into the API request that the command was built from.

struct Put {
  std::string_view key;
  std::string_view value;
  LeaseId lease;
  bool ignore_value = false;  // keep the present value; the key must exist
  bool ignore_lease = false;  // keep the present lease; the key must exist
  bool want_previous = false;
  LeaseKind lease_kind = LeaseKind::Etcd;  // or Consul; a lease of another kind is not found (core L1)
};

struct DeleteRange {
  KeyRangeView range;
  bool want_previous = false;
};

enum class SortTarget : uint8_t { Key = 0, Version = 1, CreateRevision = 2, ModRevision = 3, Value = 4 };
enum class SortOrder : uint8_t { None = 0, Ascend = 1, Descend = 2 };

struct Range {
  KeyRangeView range;
  int64_t limit = 0;  // 0: no limit
  Revision revision;  // <= 0: the current revision
  SortOrder order = SortOrder::None;
  SortTarget target = SortTarget::Key;
  bool keys_only = false;
  bool count_only = false;
  Revision min_mod, max_mod, min_create, max_create;  // 0: no filter
  bool with_acls = false;                             // only in a transaction that is read without the log
};

enum class CompareTarget : uint8_t { Version = 0, CreateRevision = 1, ModRevision = 2, Value = 3, Lease = 4 };
enum class Relation : uint8_t { Equal = 0, Greater = 1, Less = 2, NotEqual = 3 };

// True if every key in the range satisfies the comparison. For a missing key the numbers are 0, and every comparison of
// values is false.
struct Compare {
  KeyRangeView range;
  CompareTarget target = CompareTarget::Version;
  Relation relation = Relation::Equal;
  int64_t number = 0;
  std::string_view value;
};

struct Operation;

// All compares are evaluated on the state before the transaction. Each operation of the selected branch sees the
// changes of the operations before it.
struct Txn {
  std::vector<Compare> compares;
  std::vector<Operation> success;
  std::vector<Operation> failure;
  // Executed under a NOSPACE alarm, too (core S3). The proposer bounds the growth. Ignored in a nested transaction.
  bool despite_quota = false;
  // No quota of a prefix refuses the transaction (core S8). Only members set this mark, and they bound the growth.
  bool despite_prefixes = false;
  // Executed while writes are held after a restore, too, if the caller is root (core B6).
  bool despite_hold = false;
};

struct Operation {
  std::variant<Put, DeleteRange, Range, Txn> what;
};

// Keeps the newest version <= revision of every key. Later reads below this revision fail.
struct Compact {
  Revision revision;
};

// ---- Znodes of the ZooKeeper view (core T)
// Paths are keys of the store. `acl` is encoded as in core/store/acl.h; an empty `acl` lets everybody do everything.
// `expected` is a ZooKeeper version; -1 matches every version.

struct CreateZnode {
  std::string_view path;  // sequential: the prefix before the number
  std::string_view value;
  bool null_value = false;
  std::string_view acl;
  ZnodeKind kind = ZnodeKind::Ordinary;
  bool ephemeral = false;  // owned by the session in the header
  bool sequential = false;
  int64_t ttl_ms = 0;  // kind Ttl: deleted if it has no children and was not changed for this time
};
struct DeleteZnode {
  std::string_view path;
  int64_t expected = -1;
  bool only_if_idle = false;  // only an expired container or TTL znode; permissions are not checked
};
struct SetZnode {
  std::string_view path;
  std::string_view value;
  bool null_value = false;
  int64_t expected = -1;
};
struct SetZnodeAcl {
  std::string_view path;
  std::string_view acl;
  int64_t expected = -1;  // compared with the ACL's version
};
struct CheckZnode {
  std::string_view path;
  int64_t expected = -1;
};
enum class Reason : uint8_t;
// Fails with a reason that the API found before the proposal. The operation keeps its place, because an operation
// before it may fail first.
struct RefuseZnode {
  Reason reason{};
};
struct ZnodeOperation {
  std::variant<CreateZnode, DeleteZnode, SetZnode, SetZnodeAcl, CheckZnode, RefuseZnode> what;
};
// Each operation sees the changes of the operations before it. The first failure undoes all operations, including
// sequence counters (core C2).
struct ZnodeTxn {
  std::vector<ZnodeOperation> operations;
};

// Reads are never logged. Each read has its own result.
enum class ZnodeQuery : uint8_t {
  Exists,       // stat
  Data,         // stat, value
  Acl,          // stat, acl
  Children,     // stat, names
  Descendants,  // count of all znodes below the path
  Ephemerals,   // names: paths with this prefix whose owner is the session in the header
};
struct ZnodeRead {
  ZnodeQuery query = ZnodeQuery::Exists;
  std::string_view path;
};
struct ZnodeReads {
  std::vector<ZnodeRead> reads;
};

// ---- Sessions (core L): leases of the kind ZooKeeper.

struct SessionOpen {
  uint32_t member_number = 0;  // 1 to 254: the top byte of the id
  uint32_t salt = 0;           // 24 bits, so that a new cluster does not repeat the session ids of an old one
  int64_t ttl_ms = 0;
};
// Moves a session to another connection. Later commands with the old generation fail (core L5).
struct SessionAttach {
  LeaseId id;
  int64_t ttl_ms = 0;  // the newly negotiated timeout; 0: unchanged
  // The client has the secret password. While access control is on, a session that was opened under it needs this.
  bool proven = false;
};

struct LeaseGrant {
  LeaseId id;  // 0: allocated at apply
  LeaseKind kind = LeaseKind::Etcd;
  int64_t ttl_ms = 0;
  bool despite_quota = false;  // as in Txn
  uint32_t max_owned = 0;      // fails with QuotaExceeded if the caller owns this many leases; 0: no limit
};

// Ends a lease and deletes its keys in one revision. A lease with more keys than Settings::lease_keys_at_once becomes
// *ending*: no command can use the lease any more, and LeaseCleanup commands delete the other keys (core L4b).
struct LeaseRevoke {
  LeaseId id;
  LeaseKind kind = LeaseKind::Etcd;
  uint64_t generation = 0;  // not 0: fails if the session was attached again, which changes its generation
};

// Deletes the next keys of an ending lease, at most Settings::lease_keys_at_once. Deletes the lease with its last key.
struct LeaseCleanup {
  LeaseId id;
};

// Remaining time of leases by the clock of the leader (core L3). 0 resets a lease to its full TTL.
struct LeaseCheckpoint {
  struct Item {
    LeaseId id;
    int64_t remaining_ms = 0;
  };
  std::vector<Item> items;
};

enum class AlarmKind : uint8_t { None = 0, NoSpace = 1, Corrupt = 2 };

struct AlarmChange {
  MemberId member = kNoMember;  // kNoMember when deactivating: all members
  AlarmKind kind = AlarmKind::None;
  bool active = false;
};

// Replicated limits. Everything that influences the result of a command is state, never a flag of a member (core C3).
// 0: unchanged.
struct SettingsChange {
  int64_t memory_quota_bytes = 0;  // < 0: no quota
  int64_t history_bytes = 0;
  int64_t min_lease_ttl_ms = 0;
  int64_t enforce_znode_quotas = 0;  // > 0: writes above a hard quota fail; < 0: quotas only count
  int64_t lease_keys_at_once = 0;
};

// Changes users, roles, policies and tokens. Fails with VersionMismatch if they have changed since it was planned, and
// with QuotaExceeded above auth::kMaxTablesBytes.
struct AccessChange {
  std::string_view change;  // an encoded auth::Change
};

// Does nothing but append an entry to the log (for barriers and tests).
struct Nothing {};

using Body = std::variant<Nothing, Put, DeleteRange, Range, Txn, Compact, LeaseGrant, LeaseRevoke, LeaseCheckpoint,
                          AlarmChange, SettingsChange, ZnodeTxn, ZnodeReads, SessionOpen, SessionAttach, LeaseCleanup,
                          AccessChange, QuotaChange, Revert, BackupNote, RestoreStep>;

// ---- The header (core C1) -----------------------------------------------------------------------

struct Origin {
  MemberId member = kNoMember;  // the member that replies to the client; kNoMember: no client waits
  uint64_t incarnation = 0;     // identifies the start of that member's process
  uint64_t request = 0;         // unique within the incarnation
  friend bool operator==(const Origin&, const Origin&) = default;
};

struct Header {
  uint32_t format = 1;
  uint32_t feature_level = 1;  // a member that does not support this level stops (core C5)
  WallTime stamp;              // time of the leader, set at append (core C4)
  Origin origin;
  LeaseId session;  // ZooKeeper: the session and the generation of its attach; 0 otherwise
  uint64_t attach_generation = 0;
  // The identities of the client, "scheme:id": its subject (auth/judge.h) and those of ZooKeeper (store/acl.h).
  std::vector<std::string_view> principals;
  uint64_t auth_revision = 0;  // unused
  // Set by the registry for a Txn or LeaseGrant. These rights are checked in place of those on the keys of the command.
  std::vector<auth::Need> needs;
  std::string_view remote{};  // the client's address; only in a command that opens or attaches a lease
};

struct Command {
  Header header;
  Body body;
};

// Encodes into one buffer of the exact size. The stamp and the origin have fixed offsets, so that they can be set
// without encoding again.
Blob encode(const Command& command);
// set_stamp() and set_origin() overwrite fields of an encoded command. They require that `command` is not shared yet
// and begins with a valid header.
void set_stamp(Blob& command, WallTime stamp);
void set_origin(Blob& command, const Origin& origin);
// Decodes the origin only. Error: Corrupt (the header is damaged).
Result<Origin> origin_of(std::string_view command);
// The command contains views into `bytes`. Errors: Corrupt (not a command), Refused (a newer format or feature level,
// which the text names). The depth of nested transactions and the number of operations are limited.
Result<Command> decode(std::string_view bytes);

// ---- Results -------------------------------------------------------------------------------------

// Reasons why a command fails at apply. Each API maps them to its own codes and texts in one table.
enum class Reason : uint8_t {
  None = 0,
  LeaseNotFound,
  LeaseExists,
  LeaseTtlTooLarge,
  KeyNotFound,  // ignore_value / ignore_lease on a missing key
  RevisionCompacted,
  RevisionInFuture,
  NoSpace,
  CorruptCluster,
  PermissionDenied,
  ZnodeNotFound,
  ZnodeExists,
  ZnodeHasChildren,
  ZnodeIsEphemeral,  // ephemeral znodes cannot have children
  VersionMismatch,
  BadArguments,  // an invalid path, a znode that cannot be deleted, or an invalid combination of flags
  InvalidAcl,
  SessionExpired,
  SessionMoved,  // the session was attached to another connection
  QuotaExceeded,
  PrefixIsFull,   // core S8
  WritesAreHeld,  // core B6
};

// The reason why a command failed. Converts to false if it did not fail, like std::error_code.
struct Failure {
  Reason reason = Reason::None;
  uint32_t operation = 0;  // index of the failed operation of the transaction, depth first
  Revision compacted;      // with RevisionCompacted
  Blob detail{};           // with PrefixIsFull: the prefix and its limit, for the message

  // Returns `message`, followed by the detail.
  std::string explain(std::string_view message) const;
  explicit operator bool() const { return reason != Reason::None; }
};

struct PutResult {
  VersionRef previous;  // with want_previous
};
struct DeleteResult {
  int64_t deleted = 0;
  std::vector<KeyVersion> previous;  // with want_previous
};
struct RangeResult {
  std::vector<KeyVersion> items;  // includes values even with keys_only; the encoder omits them
  int64_t count = 0;              // all keys in the range at the read revision, ignoring limit and filters
  bool more = false;
  Revision revision;                        // current revision at the time of the read, not the revision that was read
  std::vector<std::pair<Blob, Blob>> acls;  // with with_acls: the paths in the range that have an ACL, with the ACL
};
struct OperationResult;
struct TxnResult {
  bool succeeded = false;
  std::vector<OperationResult> results;  // of the selected branch
};
struct OperationResult {
  std::variant<PutResult, DeleteResult, RangeResult, TxnResult> what;
  Revision revision;  // of the state after this operation, as in the nested headers of etcd
};
struct LeaseGrantResult {
  LeaseId id;
  int64_t ttl_ms = 0;       // granted: at least the minimum
  uint64_t generation = 0;  // of a session: its commands carry this generation
};

// The metadata from which the ZooKeeper API builds a Stat.
struct ZnodeStat {
  Revision created;           // 0: implied by its descendants, never created
  Revision modified;          // 0: implied
  Revision children_changed;  // equals `created` if children never changed
  WallTime created_at;
  WallTime modified_at;
  int64_t version = 0;  // number of times the data was set
  int64_t acl_version = 0;
  int64_t children_ever = 0;  // number of children ever created
  int64_t children = 0;
  LeaseId owner;
  int64_t data_bytes = 0;
};
struct ZnodeTxnResult {
  struct Item {
    std::string path;  // of a created znode
    ZnodeStat stat;    // of the created or changed znode
  };
  std::vector<Item> items;  // one for each operation
};
struct ZnodeReadsResult {
  struct Item {
    Reason reason = Reason::None;
    ZnodeStat stat;
    Blob value;
    Blob acl;  // null: everybody may do everything
    NameList names;
    int64_t count = 0;
    bool is_admin = false;  // with Acl: the client may see whole digests
  };
  std::vector<Item> items;  // one for each read; fewer if the results exceed the size limit
  size_t bytes = 0;         // memory of the names and values
};
struct AlarmResult {
  std::vector<AlarmChange> changed;
};

struct Reply {
  Revision revision;  // of the store after this command
  Failure failure;    // false: success
  std::variant<std::monostate, PutResult, DeleteResult, RangeResult, TxnResult, LeaseGrantResult, AlarmResult,
               ZnodeTxnResult, ZnodeReadsResult, RevertResult>
      result;
};

}  // namespace witan::store
