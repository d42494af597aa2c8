// Model of etcd's KV service: operations, replies, and evaluate(), which computes the reply and the changes of an
// operation. The simulator compares the server with this model, so the model is written for clarity, not speed.
// simulation/verify/truth.h has the committed history.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace witan::verify {

// State of a key. `version` counts the puts since the key was created, and is 1 after the first one.
struct Version {
  std::string value;
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;  // 0: none
  friend bool operator==(const Version&, const Version&) = default;
};

struct KeyVersion {
  std::string key;
  Version version;
  friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};

// Change of one key by one revision. Without `before` the key is created, without `after` it is deleted.
struct Change {
  std::string key;
  std::optional<Version> before;
  std::optional<Version> after;
  friend bool operator==(const Change&, const Change&) = default;
};

// Whether `key` is in an etcd range: `begin` alone if `end` is empty, all keys from `begin` on if `end` is one zero
// byte, otherwise [begin, end) in byte order.
bool in_range(std::string_view key, std::string_view begin, std::string_view end);
// The end of the range of all keys that start with `prefix`. Requires that its last byte is not the highest one.
std::string end_of_prefix(std::string prefix);

// ---- Operations ---------------------------------------------------------------------------------

struct Put {
  std::string key;
  std::string value;  // unique in the history, so that a change can be matched to its call
  int64_t lease = 0;
  bool prev_kv = false;
};

struct Delete {
  std::string begin;
  std::string end;
  bool prev_kv = false;
};

struct Range {
  std::string begin;
  std::string end;
  int64_t revision = 0;  // <= 0: the latest revision
  int64_t limit = 0;     // 0: none
  bool count_only = false;
  bool keys_only = false;
};

// For a missing key, version, revisions and lease are 0, and every comparison of the value is false.
struct Compare {
  enum class Target : uint8_t { Version, Create, Mod, Value, Lease };
  enum class Relation : uint8_t { Equal, NotEqual, Greater, Less };
  std::string key;
  Target target = Target::Version;
  Relation relation = Relation::Equal;
  int64_t number = 0;  // for all targets except Value
  std::string text;    // for Value
};

using Simple = std::variant<Put, Delete, Range>;

// One branch never puts a key twice, or puts and deletes it, because etcd rejects such transactions.
struct Txn {
  std::vector<Compare> when;  // all must hold on the state before the transaction
  std::vector<Simple> then;
  std::vector<Simple> otherwise;
};

using Operation = std::variant<Put, Delete, Range, Txn>;

// ---- Replies ------------------------------------------------------------------------------------

enum class Failure : uint8_t { None, Compacted, FutureRevision, LeaseNotFound };

struct PutReply {
  std::optional<Version> previous;  // only with prev_kv
  friend bool operator==(const PutReply&, const PutReply&) = default;
};

struct DeleteReply {
  int64_t deleted = 0;
  std::vector<KeyVersion> previous;  // in key order; only with prev_kv
  friend bool operator==(const DeleteReply&, const DeleteReply&) = default;
};

struct RangeReply {
  std::vector<KeyVersion> kvs;
  int64_t count = 0;  // keys in the whole range, ignoring the limit
  bool more = false;  // the limit left out some keys
  friend bool operator==(const RangeReply&, const RangeReply&) = default;
};

using SimpleReply = std::variant<PutReply, DeleteReply, RangeReply>;

struct TxnReply {
  bool succeeded = false;
  std::vector<SimpleReply> replies;
  friend bool operator==(const TxnReply&, const TxnReply&) = default;
};

struct Reply {
  Failure failure = Failure::None;
  int64_t revision = 0;                                                              // from the response header
  std::variant<std::monostate, PutReply, DeleteReply, RangeReply, TxnReply> answer;  // empty after a failure
  friend bool operator==(const Reply&, const Reply&) = default;
};

// Whether the reply reports a change. A put always changes something, a delete only if it found a key.
bool says_changed(const Operation& operation, const Reply& reply);
// Whether the operation contains a put or a delete.
bool may_change(const Operation& operation);

// ---- Evaluation ---------------------------------------------------------------------------------

class Truth;

struct Effect {
  Reply reply;
  std::vector<Change> changes;  // in the order of the operations; changes of one delete in key order
};

// Runs the operation on the state of revision `at` by etcd's rules. All changes get the revision at + 1, which is then
// the revision of the reply; if nothing changes, the reply has the revision `at`. An operation of a transaction sees
// the effects of the earlier ones. Compaction is ignored and all leases are assumed to exist, because neither may
// influence the result of a successful call. Requires 1 <= at <= truth.revision().
Effect evaluate(const Truth& truth, const Operation& operation, int64_t at);

// ---- Formatting ---------------------------------------------------------------------------------

std::string describe(const Version& version);
std::string describe(const Change& change);
std::string describe(const Operation& operation);
std::string describe(const Reply& reply);

}  // namespace witan::verify
