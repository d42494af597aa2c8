// Decoder for ZooKeeper's connect request and all other requests. Decoded requests are views into their packet, so
// decoding allocates no memory. Vectors are checked once, and then decode their items during iteration. Flags, versions
// and permissions are not checked here; the handlers of the requests do so.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string_view>
#include <variant>

#include "api/zookeeper/codes.h"
#include "foundation/wire/jute.h"

namespace witan::api::zookeeper {

using wire::JuteReader;
using wire::JuteText;

inline constexpr size_t kPasswordBytes = 16;

struct ConnectRequest {
  int32_t protocol_version = 0;
  int64_t last_zxid_seen = 0;
  int32_t timeout_ms = 0;
  int64_t session_id = 0;  // 0: a new session
  JuteText password;       // of any length
  bool read_only = false;
  bool has_read_only = false;  // clients up to 3.3 do not send this byte, and their response must not contain it
};
// Nullopt: the request is malformed; the connection is closed without a reply. Bytes after the request are ignored.
std::optional<ConnectRequest> decode_connect(std::string_view packet);

// Reads one item of a vector. Item has `static Item read(JuteReader&)`, or a specialisation of this function.
template <class Item>
Item read_item(JuteReader& r) {
  return Item::read(r);
}
template <>
inline std::string_view read_item<std::string_view>(JuteReader& r) {
  return r.required_text();
}
// The items of a vector that was already checked. Iteration decodes the items, which point into the packet.
template <class Item>
class Items {
 public:
  class Iterator {
   public:
    using value_type = Item;
    using difference_type = std::ptrdiff_t;
    Iterator() = default;
    Iterator(std::string_view rest, size_t left) : rest_(rest), left_(left) {}
    Item operator*() const {
      JuteReader r(rest_);
      return read_item<Item>(r);
    }
    Iterator& operator++() {
      JuteReader r(rest_);
      read_item<Item>(r);
      rest_ = r.rest();
      --left_;
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.left_ == b.left_; }

   private:
    std::string_view rest_;
    size_t left_ = 0;
  };

  Items() = default;
  // Requires: `size` items can be read from the front of `bytes`.
  Items(std::string_view bytes, size_t size) : bytes_(bytes), size_(size) {}
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Iterator begin() const { return {bytes_, size_}; }
  Iterator end() const { return {{}, 0}; }

 private:
  std::string_view bytes_;
  size_t size_ = 0;
};

// One entry of an ACL. A null scheme or id is decoded as empty.
struct Acl {
  int32_t perms = 0;
  std::string_view scheme;
  std::string_view id;
  static Acl read(JuteReader& r);
  friend bool operator==(const Acl&, const Acl&) = default;
};
using AclList = Items<Acl>;  // a null list is decoded as empty, because both are INVALIDACL
using PathList = Items<std::string_view>;

// Opcodes 1, 15, 19 and 21. Inside a multi the flags determine `op`, as in ZooKeeper:
//  * container flag: CreateContainer
//  * TTL flag: CreateTtl for opcode 21; Error for others, and the whole multi is rejected as malformed when it runs
//  * other flags: Create2 for opcode 15, Create for others
struct CreateRequest {
  OpCode op = OpCode::Create;
  std::string_view path;
  JuteText data;
  AclList acl;
  int32_t flags = 0;
  int64_t ttl_ms = -1;  // -1 unless op is CreateTtl
  // Whether the reply contains a Stat after the path.
  bool answers_stat() const { return op != OpCode::Create; }
};
struct DeleteRequest {
  std::string_view path;
  int32_t version = -1;
};
// Used only inside a ZooKeeper server. If a client sends this request, ZooKeeper decodes the whole packet as the path,
// and no such znode exists.
struct DeleteContainerRequest {};
struct ExistsRequest {
  std::string_view path;
  bool watch = false;
};
struct GetDataRequest {
  std::string_view path;
  bool watch = false;
};
struct SetDataRequest {
  std::string_view path;
  JuteText data;
  int32_t version = -1;
};
struct GetAclRequest {
  std::string_view path;
};
struct SetAclRequest {
  std::string_view path;
  AclList acl;
  int32_t version = -1;
};
struct GetChildrenRequest {
  std::string_view path;
  bool watch = false;
  bool with_stat = false;  // opcode 12
};
struct SyncRequest {
  JuteText path;  // returned in the reply, even if it is null
};
struct PingRequest {};
struct CheckRequest {
  std::string_view path;
  int32_t version = -1;
};

using WriteOp = std::variant<CreateRequest, DeleteRequest, SetDataRequest, CheckRequest>;
using ReadOp = std::variant<GetDataRequest, GetChildrenRequest>;
struct MultiRequest {
  Items<WriteOp> ops;
};
struct MultiReadRequest {
  Items<ReadOp> ops;
};
template <>
WriteOp read_item<WriteOp>(JuteReader& r);
template <>
ReadOp read_item<ReadOp>(JuteReader& r);

struct ReconfigRequest {
  JuteText joining_servers, leaving_servers, new_members;
  int64_t config_id = -1;
};
struct CheckWatchesRequest {
  std::string_view path;
  WatcherType type = WatcherType::Any;
};
struct RemoveWatchesRequest {
  std::string_view path;
  WatcherType type = WatcherType::Any;
};
struct AuthRequest {
  int32_t type = 0;
  std::string_view scheme;
  JuteText auth;
};
// Opcodes 101 and 105. Opcode 101 has no persistent watches.
struct SetWatchesRequest {
  int64_t relative_zxid = 0;
  PathList data, exist, child, persistent, persistent_recursive;
};
struct SaslRequest {
  std::string_view token;
};
struct GetEphemeralsRequest {
  std::string_view prefix;  // null is decoded as empty, which selects all ephemeral znodes
};
struct GetAllChildrenNumberRequest {
  std::string_view path;
};
struct AddWatchRequest {
  std::string_view path;
  AddWatchMode mode = AddWatchMode::Persistent;
};
struct WhoAmIRequest {};
struct CloseSessionRequest {};

using RequestBody =
    std::variant<std::monostate, CreateRequest, DeleteRequest, DeleteContainerRequest, ExistsRequest, GetDataRequest,
                 SetDataRequest, GetAclRequest, SetAclRequest, GetChildrenRequest, SyncRequest, PingRequest,
                 MultiRequest, MultiReadRequest, ReconfigRequest, CheckWatchesRequest, RemoveWatchesRequest,
                 AuthRequest, SetWatchesRequest, SaslRequest, GetEphemeralsRequest, GetAllChildrenNumberRequest,
                 AddWatchRequest, WhoAmIRequest, CloseSessionRequest>;

// Result of decoding a packet.
enum class Verdict : uint8_t {
  Ok,
  Malformed,      // reply MARSHALLINGERROR and keep the connection
  Unimplemented,  // reply UNIMPLEMENTED with zxid -1, then close the connection
  Close,          // close without a reply: the header is incomplete, or an auth or sasl packet is malformed
};

struct Request {
  int32_t xid = 0;   // returned in the reply; 0 if the header is incomplete
  int32_t type = 0;  // as received; an OpCode if the verdict is Ok
  Verdict verdict = Verdict::Close;
  RequestBody body;  // monostate unless the verdict is Ok
};
// Views point into `packet`. Bytes after a record are ignored, as in ZooKeeper. A check outside a multi is
// Unimplemented, as in ZooKeeper since 3.8.5 and 3.9.3; in older versions it damaged the log.
Request decode_request(std::string_view packet);

}  // namespace witan::api::zookeeper
