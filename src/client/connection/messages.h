// The messages of etcd's v3 API that a client of the key-value, lease and watch services needs, as plain structs. The
// fields have the names and meanings of proto/etcd, which also explains them. This module does not use protobuf.
//
//   const std::string bytes = encode(PutRequest{.key = "/a", .value = "1"});
//   PutResponse response;
//   if (!decode(bytes, response)) return fail(...);
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace witan::client {

using Revision = int64_t;  // 0: none
using LeaseId = int64_t;   // 0: none

struct ResponseHeader {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  Revision revision = 0;  // of the store when the request was executed
  uint64_t raft_term = 0;
};

struct KeyValue {
  std::string key;
  Revision create_revision = 0;
  Revision mod_revision = 0;
  int64_t version = 0;  // 1 at creation, incremented by every put; 0 in a deletion
  std::string value;
  LeaseId lease = 0;

  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

// Returns the `range_end` of all keys that start with `prefix`: the smallest key above them. "\0", which means all keys
// from `prefix` on, if there is no such key.
std::string prefix_end(std::string_view prefix);

// ---- Keys ---------------------------------------------------------------------------------------

enum class SortOrder : uint8_t { None, Ascend, Descend };
enum class SortTarget : uint8_t { Key, Version, Create, Mod, Value };

struct RangeRequest {
  std::string key;
  std::string range_end;  // empty: only `key`; "\0": all keys from `key` on
  int64_t limit = 0;      // 0: none
  Revision revision = 0;  // 0: the latest
  SortOrder sort_order = SortOrder::None;
  SortTarget sort_target = SortTarget::Key;
  bool serializable = false;  // reads the state of the member, which may lag
  bool keys_only = false;
  bool count_only = false;
  Revision min_mod_revision = 0;
  Revision max_mod_revision = 0;
  Revision min_create_revision = 0;
  Revision max_create_revision = 0;
  bool with_times = false;     // asks for RangeResponse::times; etcd and release 0.4 skip the field
  bool with_restored = false;  // asks for RangeResponse::restored; etcd skips the field
};
struct RangeResponse {
  ResponseHeader header;
  std::vector<KeyValue> kvs;
  bool more = false;  // the limit left out some keys
  int64_t count = 0;  // number of keys in the range, without limit and filters
  // Varints of milliseconds since 1970: the time of the member, and then the stamp of each key's last write.
  std::string times{};
  // A restore may have taken back later changes of the keys that were last written up to this revision (core B6).
  Revision restored = 0;
};

struct PutRequest {
  std::string key;
  std::string value;
  LeaseId lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;  // keeps the value of the key
  bool ignore_lease = false;  // keeps the lease of the key
};
struct PutResponse {
  ResponseHeader header;
  std::optional<KeyValue> prev_kv;
};

struct DeleteRangeRequest {
  std::string key;
  std::string range_end;
  bool prev_kv = false;
};
struct DeleteRangeResponse {
  ResponseHeader header;
  int64_t deleted = 0;
  std::vector<KeyValue> prev_kvs;
};

// ---- Transactions -------------------------------------------------------------------------------

enum class CompareResult : uint8_t { Equal, Greater, Less, NotEqual };
enum class CompareTarget : uint8_t { Version, Create, Mod, Value, Lease };

// A condition on a key: "its <target> is <result> than <operand>". All numbers of an absent key are 0. An absent key
// has no value, so each compare of its value is false.
struct Compare {
  // The index of each alternative must equal its CompareTarget. The functions below select the right alternative.
  using Operand = std::variant<int64_t, int64_t, int64_t, std::string, int64_t>;

  CompareResult result = CompareResult::Equal;
  CompareTarget target = CompareTarget::Version;
  std::string key;
  Operand operand;
  std::string range_end;  // if set: every key in the range must satisfy the condition

  static Compare version(std::string key, CompareResult result, int64_t version);
  static Compare create_revision(std::string key, CompareResult result, Revision revision);
  static Compare mod_revision(std::string key, CompareResult result, Revision revision);
  static Compare value(std::string key, CompareResult result, std::string value);
  static Compare lease(std::string key, CompareResult result, LeaseId lease);
};

struct RequestOp {
  std::variant<RangeRequest, PutRequest, DeleteRangeRequest> request;
};
struct ResponseOp {
  std::variant<RangeResponse, PutResponse, DeleteRangeResponse> response;
};

// Executes `success` if all conditions of `compare` hold, else `failure`. A transaction puts a key once at most.
struct TxnRequest {
  std::vector<Compare> compare;
  std::vector<RequestOp> success;
  std::vector<RequestOp> failure;
  bool use_reserve = false;   // Witan accepts the request for a while beyond its quota (core S3); etcd skips the field
  bool despite_hold = false;  // Witan accepts the request of root while writes are held after a restore (core B6)
};
struct TxnResponse {
  ResponseHeader header;
  bool succeeded = false;
  std::vector<ResponseOp> responses;  // one for each executed operation; only the outer header is complete

  // Returns the response of the range with this index among the operations; null if that operation was no range.
  const RangeResponse* range(size_t index) const;
};

// ---- Leases -------------------------------------------------------------------------------------

struct LeaseGrantRequest {
  int64_t ttl = 0;           // seconds
  LeaseId id = 0;            // 0: the server chooses one
  bool use_reserve = false;  // as in TxnRequest
};
struct LeaseGrantResponse {
  ResponseHeader header;
  LeaseId id = 0;
  int64_t ttl = 0;  // seconds; the server may choose a longer one
  std::string error;
};
struct LeaseRevokeRequest {
  LeaseId id = 0;
};
struct LeaseRevokeResponse {
  ResponseHeader header;
};
struct LeaseKeepAliveRequest {
  LeaseId id = 0;
};
struct LeaseKeepAliveResponse {
  ResponseHeader header;
  LeaseId id = 0;
  int64_t ttl = 0;  // seconds; 0: the lease does not exist
};

// ---- Watches ------------------------------------------------------------------------------------

struct WatchCreateRequest {
  std::string key;
  std::string range_end;
  Revision start_revision = 0;  // 0: from now on
  bool progress_notify = false;
  bool prev_kv = false;
  int64_t watch_id = 0;
  bool fragment = false;  // large revisions may be split into several responses
  // The client needs only the keys of the range that have these prefixes, so Witan demands no right on the other keys.
  // A server may still send all keys, and etcd ignores the field.
  std::vector<std::string> prefixes{};
  // Witan ends the watch with a denial at a change that a znode's ACL hides, and does not skip that change.
  bool hides_nothing = false;
};
struct WatchCancelRequest {
  int64_t watch_id = 0;
};
struct WatchProgressRequest {};
struct WatchRequest {
  std::variant<WatchCreateRequest, WatchCancelRequest, WatchProgressRequest> request;
};

enum class EventType : uint8_t { Put, Delete };
struct Event {
  EventType type = EventType::Put;
  KeyValue kv;  // of a deletion: only key and mod_revision
  std::optional<KeyValue> prev_kv;

  friend bool operator==(const Event&, const Event&) = default;
};
struct WatchResponse {
  ResponseHeader header;
  int64_t watch_id = 0;
  bool created = false;
  bool canceled = false;
  Revision compact_revision = 0;  // not 0: the start was below this revision, whose history is gone
  std::string cancel_reason;
  bool fragment = false;  // the next response continues this one
  std::vector<Event> events;
};

// ---- Authentication -----------------------------------------------------------------------------

struct AuthenticateRequest {
  std::string name;
  std::string password;
};
struct AuthenticateResponse {
  ResponseHeader header;
  std::string token;  // for the metadata `token` of later requests
};

// ---- Bytes --------------------------------------------------------------------------------------
// Defined for all messages above whose name ends with Request or Response, except ResponseHeader.

template <class Message>
std::string encode(const Message& message);
// Returns false if the bytes are damaged; the content of `message` is then unspecified. Unknown fields are skipped.
template <class Message>
[[nodiscard]] bool decode(std::string_view bytes, Message& message);

}  // namespace witan::client
