// Encodes the packets that a ZooKeeper server sends, with their frames. Views and spans are not needed after the call.
// A value's Blob is shared with the output, not copied.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <variant>

#include "api/zookeeper/codes.h"
#include "api/zookeeper/request_codec.h"
#include "foundation/base/blob.h"
#include "foundation/base/chain.h"

namespace witan::api::zookeeper {

// In the order of the fields on the wire, 68 bytes. Times are milliseconds since 1970.
struct Stat {
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t ctime = 0;
  int64_t mtime = 0;
  int32_t version = 0;
  int32_t cversion = 0;
  int32_t aversion = 0;
  int64_t ephemeral_owner = 0;  // 0 also for containers and TTL znodes
  int32_t data_length = 0;
  int32_t num_children = 0;
  int64_t pzxid = 0;
  friend bool operator==(const Stat&, const Stat&) = default;
};
inline constexpr size_t kStatBytes = 68;

struct ConnectResponse {
  int32_t protocol_version = 0;
  int32_t timeout_ms = 0;
  int64_t session_id = 0;
  std::array<char, kPasswordBytes> password{};
  // Not set if the client did not send this byte: the response then has 36 bytes instead of 37.
  std::optional<bool> read_only;
};
// The response to an unknown session or a wrong password, after which the connection is closed.
inline ConnectResponse session_refused(std::optional<bool> read_only) { return {.read_only = read_only}; }

struct ReplyHeader {
  int32_t xid = 0;
  int64_t zxid = 0;
  ErrorCode error = ErrorCode::Ok;
};

// ---- bodies
struct PathReply {  // create, sync
  JuteText path;
};
struct CreateReply {  // create2, createContainer, createTTL
  std::string_view path;
  Stat stat;
};
struct StatReply {  // exists, setData, setACL
  Stat stat;
};
struct DataReply {  // getData, reconfig
  Blob data;        // null is encoded as null
  Stat stat;
};
struct AclReply {  // getACL
  std::span<const Acl> acl;
  Stat stat;
};
struct ChildrenReply {  // getChildren, getEphemerals; with a Stat getChildren2
  std::span<const std::string_view> children;
  std::optional<Stat> stat;
};
struct CountReply {  // getAllChildrenNumber
  int32_t count = 0;
};
struct AddWatchReply {};  // the body is an error code, which is always Ok
struct ClientInfo {
  std::string_view scheme;
  std::string_view user;
};
struct SaslReply {
  JuteText token;  // null: none; also in the reply to a failed authentication
};
struct WhoAmIReply {
  std::span<const ClientInfo> clients;
};

// The results of a multi's operations. If the multi fails, all of them are ErrorResults: Ok before the failed
// operation, RuntimeInconsistency after it. The header of the reply contains Ok even then.
struct DeleteResult {};
struct CheckResult {};
struct ErrorResult {
  ErrorCode error = ErrorCode::Ok;
};
// PathReply is the result of create, CreateReply of all other creations, which answer like create2, and StatReply of
// setData. ChildrenReply (without a Stat) and DataReply are the results in a multiRead.
using MultiResult =
    std::variant<PathReply, CreateReply, DeleteResult, StatReply, CheckResult, DataReply, ChildrenReply, ErrorResult>;
struct MultiReply {
  std::span<const MultiResult> results;
};

using ReplyBody = std::variant<PathReply, CreateReply, StatReply, DataReply, AclReply, ChildrenReply, CountReply,
                               AddWatchReply, WhoAmIReply, SaslReply, MultiReply>;

struct WatcherEvent {
  EventType type = EventType::NodeCreated;
  KeeperState state = KeeperState::SyncConnected;
  std::string_view path;
};

void encode_connect_response(Chain& out, const ConnectResponse& response);
// Encodes a reply without a body: errors, and delete, ping, auth, setWatches, checkWatches, removeWatches,
// closeSession.
void encode_reply(Chain& out, const ReplyHeader& header);
// Requires header.error == Ok (checked), because errors have no body.
void encode_reply(Chain& out, const ReplyHeader& header, const ReplyBody& body);
// Faster versions for frequent replies, without a variant.
void encode_reply(Chain& out, const ReplyHeader& header, const DataReply& body);
void encode_reply(Chain& out, const ReplyHeader& header, const StatReply& body);
// Encode a body, and a reply with a body that was encoded before its header. Only SASL errors have a body.
Chain encode_body(const ReplyBody& body);
void encode_reply(Chain& out, const ReplyHeader& header, Chain body);
// Encode parts of a body that is too long for one turn: names without their count, a ChildrenReply with such names, and
// the results of a MultiReply. Call encode_multi_end() after the last result.
void encode_names(Chain& out, std::span<const std::string_view> names);
void encode_children(Chain& out, size_t count, Chain names, const std::optional<Stat>& stat);
void encode_part(Chain& out, const MultiResult& result);
void encode_children_part(Chain& out, size_t count, Chain names);
void encode_multi_end(Chain& out);
// Encodes a watch event. `zxid` is that of the change.
void encode_event(Chain& out, int64_t zxid, const WatcherEvent& event);

}  // namespace witan::api::zookeeper
