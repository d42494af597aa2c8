// Transaction: one record of a ZooKeeper transaction log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "foundation/base/blob.h"
#include "program/migrate/zookeeper/imported.h"
#include "program/migrate/zookeeper/input.h"

namespace witan::migrate::zookeeper {

enum class Type : int32_t {
  Error = -1,  // a write that failed
  CreateSession = -10,
  CloseSession = -11,
  Create = 1,
  Delete = 2,
  SetData = 5,
  SetAcl = 7,
  Check = 13,
  Multi = 14,
  Create2 = 15,
  Reconfig = 16,
  CreateContainer = 19,
  DeleteContainer = 20,
  CreateTtl = 21,
};
// The type's name in ZooKeeper's documentation ("create2"); empty for an unknown type.
std::string_view type_name(Type type);

struct Create {
  std::string path;
  Blob data;
  std::optional<AclList> acl;  // nothing: world:anyone has all permissions
  Kind kind = Kind::Ordinary;
  int64_t ttl_ms = 0;
  int32_t parent_cversion = -1;  // the parent's new cversion; -1 (logs before ZooKeeper 3.4): increment it by one
};
struct Delete {
  std::string path;
};
struct SetData {
  std::string path;
  Blob data;
  int32_t version = 0;  // the new version
};
struct SetAcl {
  std::string path;
  std::optional<AclList> acl;
  int32_t version = 0;  // the new version
};
struct CreateSession {
  int32_t timeout_ms = 0;
};
struct CloseSession {
  std::vector<std::string> paths;  // the session's ephemeral znodes; missing in logs before ZooKeeper 3.6
};
struct Nothing {};  // a successful check, or a write that failed

struct Operation {
  Type type = Type::Error;
  std::variant<Nothing, Create, Delete, SetData, SetAcl, CreateSession, CloseSession> body;
};

// The digest of the whole tree that ZooKeeper wrote after a transaction.
struct WrittenDigest {
  int32_t version = 0;
  uint64_t digest = 0;
};

struct Transaction {
  int64_t session = 0;
  int64_t zxid = 0;
  int64_t time_ms = 0;
  Type type = Type::Error;
  std::vector<Operation> operations;  // any number for a multi, none if it failed; one for every other type
  std::optional<WrittenDigest> digest;
};

// Decodes a record. Returns a Problem if any byte of `payload` is not understood. `offset` is the position of `payload`
// in its file.
Decoded<Transaction> decode_transaction(std::string_view payload, uint64_t offset);

// Reads a list of ACLs from a log or snapshot; nothing for null.
std::optional<AclList> read_acl(Input& in);

}  // namespace witan::migrate::zookeeper
