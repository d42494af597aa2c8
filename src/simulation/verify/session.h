// Histories of ZooKeeper sessions, as their clients and the log saw them, and the checkers for them.
//
// A session has one connection at a time. Replies and events of a connection are recorded in the order in which the
// client received them, because most of ZooKeeper's guarantees are about this order.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"
#include "simulation/verify/znodes.h"

namespace witan::verify {

// ZooKeeper's error codes. Other codes are stored as received.
enum class ZnodeError : int32_t {
  Ok = 0,
  RuntimeInconsistency = -2,
  NoNode = -101,
  BadVersion = -103,
  NoChildrenForEphemerals = -108,
  NodeExists = -110,
  NotEmpty = -111,
};

struct ZnodeOp {
  enum class Kind : uint8_t { Create, Delete, Set, Check } kind = Kind::Create;
  std::string path;   // for a sequential create: the path without the number
  std::string value;  // for creates and sets; unique in the history
  int64_t expected = -1;
  bool ephemeral = false;
  bool sequential = false;
  friend bool operator==(const ZnodeOp&, const ZnodeOp&) = default;
};

// Watches that a client registers again on a new connection (SetWatches).
struct Rewatch {
  int64_t relative = 0;  // the newest zxid that the client has seen
  std::vector<std::string> data, exist, child, persistent, recursive;
};

struct ZnodeRequest {
  enum class Kind : uint8_t { Write, Multi, Exists, Data, Children, Sync, Ping, SetWatches, AddWatch, Close };
  Kind kind = Kind::Ping;
  std::vector<ZnodeOp> ops;   // one for a Write, any number for a Multi
  std::string path;           // for reads, Sync and AddWatch
  bool watch = false;         // a read that sets a one-shot watch
  bool recursive = false;     // AddWatch
  bool answers_stat = false;  // for a create whose reply has a Stat (create2)
  Rewatch rewatch;
  Instant sent;
};

// Replies of a connection come in the order of its requests.
struct ZnodeReply {
  struct Item {  // for a Write or a Multi, one for each operation
    ZnodeError error = ZnodeError::Ok;
    std::string path;
    std::optional<ZnodeStat> stat;
  };
  Instant at;
  ZnodeError error = ZnodeError::Ok;
  int64_t zxid = 0;  // from the reply header
  std::vector<Item> items;
  std::optional<ZnodeStat> stat;   // for reads
  std::string value;               // for Data
  std::vector<std::string> names;  // for Children, in order
};

struct ZnodeEvent {
  enum class Type : uint8_t { Created = 1, Deleted = 2, DataChanged = 3, ChildrenChanged = 4 } type = Type::Created;
  std::string path;
  int64_t zxid = 0;  // -1: sent by SetWatches for a change that the client missed
  Instant at;
};

struct SessionConnection {
  int member = 0;
  Instant asked;                        // when the client sent the handshake; Instant::never() if it did not
  int64_t last_zxid = 0;                // the newest zxid that the client had seen, from the handshake
  Instant answered = Instant::never();  // when the client received the reply
  bool refused = false;                 // the reply says that the session has expired
  std::vector<ZnodeRequest> requests;   // in the order sent
  std::vector<std::variant<ZnodeReply, ZnodeEvent>> received;
};

struct SessionHistory {
  std::string name;
  int64_t id = 0;  // 0: no handshake was answered
  Duration timeout{0};
  std::vector<SessionConnection> connections;  // in order, never two at a time
  std::optional<Instant> close_sent;           // when the client sent closeSession
  std::optional<Instant> close_answered;
  Instant abandoned = Instant::never();  // the client sends nothing from then on
};

// ---- The log -------------------------------------------------------------------------------------

// A log entry that concerns a session.
struct SessionEntry {
  enum class What : uint8_t { Open, Attach, Write, End, Cleanup } what = What::Write;
  int64_t session = 0;
  // Open, Attach: the session's new generation; Write: the generation that the write was sent under
  uint64_t generation = 0;
  std::vector<ZnodeOp> ops;  // for a Write
  int64_t after = 0;         // revision of the state after the entry
  bool changed = false;      // the entry made that revision
  bool ended = false;        // for an End: the session cannot be used any more
  size_t unfinished = 0;  // for an End or Cleanup that leaves znodes: the number that it must delete; 0: it leaves none
  Instant when;           // when a first member applied the entry
};

// Runs the operations on the state of revision `at` by ZooKeeper's rules. The owner of ephemeral znodes is not
// computed.
struct ZnodeEffect {
  ZnodeError error = ZnodeError::Ok;  // of the first operation that fails
  size_t failed = 0;                  // index of that operation
  std::vector<std::string> paths;     // created path of each create, named path of other operations
};
ZnodeEffect evaluate(const Znodes& znodes, const std::vector<ZnodeOp>& ops, int64_t at);

struct SessionRules {
  int64_t max_drift_per_mille = 0;
  Duration grace{0};
  Instant end_of_faults;
  Instant end_of_world;
};

// check_session_log(): compares all session entries of a world with the truth. The rules:
//
//   node-effect   a write makes exactly the changes that its operations make on the state before it, or none if they
//                 fail there
//   moved         a write has no effect if a later attach replaced its generation
//   session-end   a write has no effect after the end of its session; the end deletes all znodes that the session owns,
//                 and changes nothing else, in one revision, or in several with cleanups if they are too many for one
std::vector<Violation> check_session_log(const Znodes& znodes, const std::vector<SessionEntry>& log);

// check_session(): compares one session with its log entries and the truth. The rules:
//
//   zxid            the zxids that the client receives never decrease, over all connections, and are never ahead of the
//                   cluster
//   session-order   the log has the session's writes in the order sent, and no others. If a write of a connection is
//                   missing, all later ones of this connection are missing too. Acknowledged writes are in the log, and
//                   rejected writes changed nothing
//   write-answer    the reply to a write matches the log: the Stat, the path of a sequential znode, the error
//   read-answer     a read returns one state. This state is not older than the newest zxid received before the request
//                   was sent, not newer than the zxid of the reply, and has all earlier writes of the session but none
//                   of the later ones
//   session-early, session-false-renewal, session-false-end, session-late
//                   the rules of simulation/verify/lease.h, with answered pings and handshakes as renewals. A client
//                   that is told that its session has ended finds none of its znodes
std::vector<Violation> check_session(const Znodes& znodes, const std::vector<SessionEntry>& log,
                                     const SessionHistory& session, const SessionRules& rules);

std::string describe(const ZnodeOp& op);
std::string describe(const ZnodeRequest& request);
std::string describe(const ZnodeReply& reply);
std::string describe(const ZnodeEvent& event);
std::string describe(const SessionEntry& entry);

}  // namespace witan::verify
