// Imported: the contents of a ZooKeeper data directory.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/blob.h"

namespace witan::migrate::zookeeper {

enum class Kind : uint8_t { Ordinary, Ephemeral, Container, Ttl };

struct Acl {
  int32_t permissions = 0;  // bits: read 1, write 2, create 4, delete 8, admin 16
  std::string scheme;
  std::string id;

  friend auto operator<=>(const Acl&, const Acl&) = default;
};
using AclList = std::vector<Acl>;

// A znode's stat as ZooKeeper stores it. Times are milliseconds since 1970.
struct Stat {
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t ctime_ms = 0;
  int64_t mtime_ms = 0;
  int32_t version = 0;
  int32_t cversion = 0;  // children ever created; clients see 2 * cversion - children
  int32_t aversion = 0;
  int64_t ephemeral_owner = 0;  // as stored: a session id, or the mark of a container or TTL znode (owner.h)
  int64_t pzxid = 0;

  friend bool operator==(const Stat&, const Stat&) = default;
};

struct Znode {
  std::string path;  // "/" for the root
  Blob data;         // null if it is null in ZooKeeper
  uint32_t acl = 0;  // index into Imported::acls
  uint32_t children = 0;
  Kind kind = Kind::Ordinary;
  int64_t ttl_ms = 0;  // only for Kind::Ttl
  Stat stat;

  // The session that owns the znode; 0 if it is not ephemeral.
  int64_t session() const { return kind == Kind::Ephemeral ? stat.ephemeral_owner : 0; }
};

struct Session {
  int64_t id = 0;
  int32_t timeout_ms = 0;

  friend bool operator==(const Session&, const Session&) = default;
};

struct LogRead {
  std::string path;
  uint64_t transactions = 0;  // replayed
  uint64_t skipped = 0;       // already in the snapshot
  int64_t last_zxid = 0;      // zxid of the last record; 0 if the log has none
};

// Summary of an import: what was read and verified.
struct Report {
  std::string snapshot;  // path
  int64_t snapshot_zxid = 0;
  uint64_t snapshot_znodes = 0;
  uint64_t snapshot_sessions = 0;
  std::vector<LogRead> logs;                     // in the order of replay
  std::map<std::string, uint64_t> transactions;  // replayed transactions by type; parts of a multi as "multi/<type>"
  bool snapshot_digest_compared = false;         // the tree matched the digest in the snapshot
  uint64_t digests_compared = 0;                 // number of transactions after which the tree matched their digest
  int64_t verified_zxid = 0;                     // the last zxid at which the tree matched a digest; 0: none
  uint64_t dead_ephemerals = 0;                  // ephemeral znodes left out because their sessions had ended
  std::vector<std::string> notes;                // findings for the user, as complete sentences
  bool has_losses = false;                       // an export lacks lasting keys of applications, or access control
};

// `znodes` are sorted by the bytes of their paths, so parents come before their children. The parent of every znode
// exists; the root and /zookeeper are znodes too. `sessions` are sorted by id and contain the session of every
// ephemeral znode.
struct Imported {
  std::vector<Znode> znodes;
  std::vector<AclList> acls;  // each is used by at least one znode
  std::vector<Session> sessions;
  int64_t last_zxid = 0;
  Report report;
};

}  // namespace witan::migrate::zookeeper
